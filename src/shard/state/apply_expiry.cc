// Removes retry records that have expired or ended. An entry names a bucket only by its keys and its rule, so each replica finds
// the records itself. So do the readers of the oplog, except for the target of a move, which gets their names.
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "migration/ownership/retry_buckets.h"
#include "migration/ownership/session_marks.h"
#include "shard/state/applier.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Only the owner removes records, and not after a fence (F): the source has reported the digest at F, and the target compares
// its own with it.
bool MayRemoveAt(const Ownership& ownership, CopyId copy, std::string_view shard_key) {
  const OwnedChunk* const chunk = ownership.At(copy, shard_key);
  return chunk != nullptr && chunk->state == ChunkState::kOwned;
}

struct Expired {
  v1::Change change;
  ChangeEffect effect;
};

void AddExpired(CopyId copy, std::string_view shard_key, std::string_view id, const v1::RetryRecord& record,
                std::string_view stored, bool needs_name, std::vector<Expired>* found) {
  Expired& one = found->emplace_back();
  one.change.mutable_shard_key()->assign(shard_key);
  one.change.mutable_id()->assign(id);
  one.change.set_retry_removed(true);
  if (needs_name) one.change.set_retry(NameOfRetry(record));
  one.effect = {
      .copy = copy, .had_retry = true, .session = record.id().session(), .statement = record.id().statement()};
  one.effect.difference.SubtractRetry(shard_key, id, stored);
}

absl::Status ApplyMarks(const v1::ExpireRetries& expire, storage::ApplyBatch* batch) {
  NewMarks marks;
  for (const v1::SessionMark& mark : expire.marks()) {
    if (mark.expires_ms() < expire.before_ms()) {
      TERRANE_RETURN_IF_ERROR(RemoveMarkIfExpired(mark.session(), expire.before_ms(), batch));
    } else {
      marks.Add(mark.session(), mark.first_open(), mark.expires_ms());
    }
  }
  return marks.Store(batch);
}

}  // namespace

absl::Status Applier::ApplyExpireRetries(Position position, v1::ShardEntry* entry, replication::ApplyResult* result) {
  v1::ExpireRetries& expire = *entry->mutable_expire_retries();
  const CopyId copy(expire.copy_id());
  result->value = EntryResult{.outcome = Outcome::kApplied, .position = position, .digest = {}, .why = {}};
  if (expire.of_dropped()) {
    for (const CopyId dropped : dropped_records_.TakeExpired(expire.before_ms(), batch_.get()))
      ownership_.DropRecordsOf(dropped);
  }
  TERRANE_RETURN_IF_ERROR(ApplyMarks(expire, batch_.get()));
  if (ownership_.OfCopy(copy).empty()) return absl::OkStatus();
  const bool needs_names = !ownership_.pins().empty();
  v1::OplogEntry oplog;
  NewMarks marks;
  const auto remove = [&](std::vector<Expired>* found, bool is_named) {
    for (Expired& one : *found) {
      one.effect.change = &one.change;
      WriteChanges({&one.effect, 1});
      marks.AddIfEnded(one.change, one.effect.session, one.effect.statement);
      if (is_named) oplog.add_changes()->Swap(&one.change);
    }
  };

  if (!expire.buckets().empty()) {
    // Apply() has committed all entries before this one.
    TERRANE_ASSIGN_OR_RETURN(const auto view, store_->View(copy));
    std::vector<std::vector<Expired>> found(static_cast<size_t>(expire.buckets_size()));
    std::vector<absl::Status> statuses(found.size());
    const BucketRule rule(expire);
    HandOverWork(store_->ApplyHelpers(), found.size(), cores_, [&](size_t i) {
      const auto add = [&](const storage::RetryCursor& cursor, const v1::RetryRecord& record) {
        if (!MayRemoveAt(ownership_, copy, cursor.shard_key())) return absl::OkStatus();
        AddExpired(copy, cursor.shard_key(), cursor.id(), record, cursor.record(), needs_names, &found[i]);
        if (!rule.HasExpired(record)) found[i].back().change.set_ended_until_ms(record.expires_ms());
        return absl::OkStatus();
      };
      statuses[i] = VisitBucket(*view, copy, expire.buckets(static_cast<int>(i)), rule, add);
    });
    for (const absl::Status& status : statuses) TERRANE_RETURN_IF_ERROR(status);
    for (std::vector<Expired>& of_bucket : found) remove(&of_bucket, needs_names);
    TERRANE_RETURN_IF_ERROR(marks.Store(batch_.get()));
    if (!needs_names) {
      oplog.mutable_expired()->mutable_first_open()->Swap(expire.mutable_first_open());
      oplog.mutable_expired()->set_before_ms(expire.before_ms());
      oplog.mutable_expired()->mutable_buckets()->Swap(expire.mutable_buckets());
    }
  }
  for (const v1::Change& change : expire.removed()) {
    v1::RetryRecord record;
    if (!MayRemoveAt(ownership_, copy, change.shard_key()) || !record.ParseFromString(change.retry())) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto stored, batch_->GetRetry(copy, change.shard_key(), change.id(),
                                                                 record.id().session(), record.id().statement()));
    if (!stored || !record.ParseFromString(*stored) || record.expires_ms() >= expire.before_ms()) continue;
    std::vector<Expired> found;
    AddExpired(copy, change.shard_key(), change.id(), record, *stored, /*needs_name=*/true, &found);
    remove(&found, /*is_named=*/true);
  }
  if (oplog.changes_size() == 0 && !oplog.has_expired()) return absl::OkStatus();
  oplog.set_hybrid_time(entry->hybrid_time());
  oplog.set_collection_id(ownership_.OfCopy(copy).front()->collection.value());
  oplog.set_copy_id(copy.value());
  WriteOplog(position, oplog);
  return absl::OkStatus();
}

}  // namespace terrane::shard
