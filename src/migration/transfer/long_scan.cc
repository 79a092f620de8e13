#include "migration/transfer/long_scan.h"

#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/base/status.h"
#include "migration/ownership/oplog_parts.h"
#include "migration/ownership/retry_buckets.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

using storage::ChunkDigest;

// The name of a document or retry record, as a hash.
using RecordName = std::pair<uint64_t, uint64_t>;

RecordName NameOf(const storage::Sum128& hash) {
  return {hash.high, hash.low};
}

// Adds the record of one view to the digest, or removes it.
absl::Status CountDocument(const storage::ReadView& view, CopyId copy, const v1::Change& change, bool add,
                           ChunkDigest* digest) {
  TERRANE_ASSIGN_OR_RETURN(const auto document, view.GetDocument(copy, change.shard_key(), change.id()));
  if (!document) return absl::OkStatus();
  add ? digest->AddDocument(change.shard_key(), change.id(), *document)
      : digest->SubtractDocument(change.shard_key(), change.id(), *document);
  return absl::OkStatus();
}

absl::Status CountRetry(const storage::ReadView& view, CopyId copy, const v1::Change& change, const v1::RetryId& id,
                        bool add, ChunkDigest* digest) {
  TERRANE_ASSIGN_OR_RETURN(const auto record,
                           view.GetRetry(copy, change.shard_key(), change.id(), id.session(), id.statement()));
  if (!record) return absl::OkStatus();
  add ? digest->AddRetry(change.shard_key(), change.id(), *record)
      : digest->SubtractRetry(change.shard_key(), change.id(), *record);
  return absl::OkStatus();
}

}  // namespace

absl::Status LongScan::Continue(View view, const Wanted& wanted) {
  if (view_ != nullptr && reached_ != range_.min) {
    TERRANE_ASSIGN_OR_RETURN(const ChunkDigest changes, Changes(*view, wanted));
    total_ += changes;
  }
  view_ = std::move(view);
  return absl::OkStatus();
}

void LongScan::Add(const KeyRange& part, const ChunkDigest& digest) {
  total_ += digest;
  reached_ = part.max;
}

absl::StatusOr<ChunkDigest> LongScan::Changes(const storage::ReadView& later, const Wanted& wanted) const {
  size_t count = 0;
  TERRANE_RETURN_IF_ERROR(VisitChanges(later, wanted, [&](const v1::Change&) {
    ++count;
    return absl::OkStatus();
  }));
  ChunkDigest changes;
  // A record may have changed several times but counts once. To remember few records at a time, each turn takes those
  // whose names fall into its slice.
  const size_t slices = 1 + count / records_at_once_;
  for (size_t slice = 0; slice < slices && count > 0; ++slice) {
    absl::flat_hash_set<RecordName> seen;
    const auto first = [&](const RecordName& name) {
      return name.second % slices == slice && seen.insert(name).second;
    };
    TERRANE_RETURN_IF_ERROR(VisitChanges(later, wanted, [&](const v1::Change& change) -> absl::Status {
      const bool writes = change.deleted() || !change.document().empty();
      if (writes && first(NameOf(storage::HashDocument(change.shard_key(), change.id(), "")))) {
        TERRANE_RETURN_IF_ERROR(CountDocument(*view_, copy_, change, /*add=*/false, &changes));
        TERRANE_RETURN_IF_ERROR(CountDocument(later, copy_, change, /*add=*/true, &changes));
      }
      if (change.retry().empty()) return absl::OkStatus();
      v1::RetryRecord record;
      if (!record.ParseFromString(change.retry())) return DataLoss("a retry record in the oplog cannot be read");
      const v1::RetryId& id = record.id();
      if (first(NameOf(storage::HashRetry(change.shard_key(), change.id(), StrCat(id.session(), id.statement()))))) {
        TERRANE_RETURN_IF_ERROR(CountRetry(*view_, copy_, change, id, /*add=*/false, &changes));
        TERRANE_RETURN_IF_ERROR(CountRetry(later, copy_, change, id, /*add=*/true, &changes));
      }
      return absl::OkStatus();
    }));
  }
  return changes;
}

absl::Status LongScan::VisitChanges(const storage::ReadView& later, const Wanted& wanted,
                                    const std::function<absl::Status(const v1::Change&)>& visit) const {
  const KeyRange read{range_.min, reached_};
  const Position from = view_->AppliedPosition();
  if (later.AppliedPosition() == from) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<storage::OplogCursor> cursor, later.Oplog(Position(from.value() + 1)));
  for (; cursor->Valid(); cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(wanted());
    v1::OplogEntry entry;
    if (!entry.ParseFromArray(cursor->entry().data(), static_cast<int>(cursor->entry().size()))) {
      return DataLoss("oplog entry ", cursor->position().value(), " cannot be read");
    }
    if (!KeepOnlyCopy(copy_.value(), &entry)) continue;
    if (entry.has_ingest()) {
      return MakeStatus(absl::StatusCode::kOutOfRange, "oplog entry ", cursor->position().value(),
                        " added a segment, whose documents are not in the oplog");
    }
    for (const v1::Change& change : entry.changes()) {
      if (read.Contains(change.shard_key())) TERRANE_RETURN_IF_ERROR(visit(change));
    }
    // A record that came after the old view has a change of its own.
    const auto visit_expired = [&](const storage::RetryCursor& expired, const v1::RetryRecord& record) {
      if (!read.Contains(expired.shard_key())) return absl::OkStatus();
      v1::Change change;
      change.mutable_shard_key()->assign(expired.shard_key());
      change.mutable_id()->assign(expired.id());
      change.set_retry(NameOfRetry(record));
      return visit(change);
    };
    const BucketRule rule(entry.expired());
    for (const v1::KeyRange& bucket : entry.expired().buckets())
      TERRANE_RETURN_IF_ERROR(VisitBucket(*view_, copy_, bucket, rule, visit_expired));
  }
  return cursor->status();
}

}  // namespace terrane::shard
