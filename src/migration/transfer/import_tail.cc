#include "migration/transfer/import_tail.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/import_filter.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr size_t kApplyBytes = 4 << 20;
// The cursor is logged after this many entries even if none of them belongs to the chunk. Otherwise a new leader would
// have to read them all again.
constexpr uint64_t kEmptyEntries = 50000;
// A standby logs it after this time, because the owner's pin follows it.
constexpr std::chrono::seconds kBetweenEmptyBatches{10};
constexpr std::chrono::milliseconds kReadWait{200};
// A source that does not reach a position it has named within this time counts as unreachable.
constexpr std::chrono::seconds kReachTimeout{10};

}  // namespace

void ImportTail::Refresh(const OwnedChunk& chunk, const MoveRef& move) {
  move_ = move;
  copy_ = chunk.copy;
  range_ = chunk.range;
  import_ = *chunk.import;
  cursor_ = import_->Cursor();
  read_to_ = cursor_;
  pending_.Clear();
  pending_bytes_ = 0;
}

absl::Status ImportTail::Read(std::chrono::milliseconds wait, Position up_to, Purpose purpose) {
  v1::ReadOplogRequest request;
  *request.mutable_move() = ToProto(move_);
  request.set_copy_id(import_->source_copy.value());
  *request.mutable_range() = ToProto(range_);
  request.set_after(read_to_.value());
  request.set_max_bytes(purpose == Purpose::kComplete ? TailPace::kMostBytes : pace_.bytes());
  request.set_wait_ms(static_cast<int32_t>(wait.count()));
  request.set_up_to(up_to.value());
  request.set_with_digest(purpose == Purpose::kCompare);
  request.set_reader(host_->shard);
  absl::StatusOr<v1::OplogBatch> answer = purpose == Purpose::kComplete
                                              ? source_->ReadOplogOfLeader(request)
                                              : source_->ReadOplog(request, /*interruptible=*/purpose != Purpose::kTo);
  if (!answer.ok()) {
    // Log what earlier reads brought. Otherwise a source that often fails would have to send the same entries each time.
    if (!absl::IsCancelled(answer.status()) && cursor_ < read_to_) Apply().IgnoreError();
    return answer.status();
  }
  v1::OplogBatch batch = *std::move(answer);
  if (Position(batch.up_to()) < read_to_ || (up_to.value() != 0 && Position(batch.up_to()) > up_to)) {
    return Internal("the source answered up to ", batch.up_to(), " when asked from ", read_to_.value(), " to ",
                    up_to.value());
  }
  for (const v1::PositionedEntry& entry : batch.entries()) {
    if (Position(entry.position()) <= read_to_ || entry.position() > batch.up_to()) {
      return Internal("the source sent entry ", entry.position(), " out of order");
    }
    if (entry.entry().has_fence()) {
      fence_position_ = Position(entry.position());
      fence_time_ = entry.entry().hybrid_time();
    }
  }
  TakeOverLocks(batch);
  const int before = pending_.changes_size();
  TERRANE_RETURN_IF_ERROR(TakeNeededChanges(*import_, &batch, &pending_));
  for (int i = before; i < pending_.changes_size(); ++i) pending_bytes_ += pending_.changes(i).ByteSizeLong();
  if (source_applied_.value() != 0 && up_to.value() == 0) {
    const auto between = [](uint64_t from, uint64_t to) { return static_cast<int64_t>(to - std::min(from, to)); };
    pace_.Update({.read = between(read_to_.value(), batch.up_to()),
                  .arrived = between(source_applied_.value(), batch.applied()),
                  .lag = between(batch.up_to(), batch.applied())});
  }
  read_to_ = Position(batch.up_to());
  source_applied_ = Position(batch.applied());
  source_digest_ = batch.has_running() ? std::optional(storage::FromProto(batch.running())) : std::nullopt;
  return absl::OkStatus();
}

v1::ShardEntry ImportTail::TakeBatch() {
  v1::ShardEntry entry;
  v1::ImportBatch* batch = entry.mutable_import_batch();
  batch->Swap(&pending_);
  pending_.Clear();
  pending_bytes_ = 0;
  *batch->mutable_move() = ToProto(move_);
  batch->set_copy_id(copy_.value());
  batch->set_from_position(cursor_.value());
  batch->set_to_position(read_to_.value());
  cursor_ = read_to_;
  Prepare(batch);
  return entry;
}

void ImportTail::Prepare(v1::ImportBatch* batch) const {
  if (host_->store == nullptr || batch->changes().empty()) return;
  const auto view = host_->store->View(copy_);
  if (!view.ok()) return;
  if (host_->store->IsDiskSlow()) {
    storage::PrefetchList list;
    for (const v1::Change& change : batch->changes()) list.AddDocument(copy_, change.shard_key(), change.id());
    (*view)->Prefetch(list).IgnoreError();
  }
  // A range that is being copied again may change without the cursor.
  if (host_->shorten && import_->open_position.value() == 0) host_->shorten(**view, batch);
}

absl::Status ImportTail::Apply() {
  const uint64_t entries = read_to_.value() - cursor_.value();
  const size_t bytes = pending_bytes_;
  const MonotonicTime start = applied_at_ = host_->clock->Now();
  TERRANE_RETURN_IF_ERROR(host_->take_over_time(pending_.hybrid_time()));
  TERRANE_RETURN_IF_ERROR(ProposeImportEntry(*host_, TakeBatch(), move_).status());
  speed_.Note(entries, bytes, std::chrono::duration<double>(host_->clock->Now() - start).count());
  return absl::OkStatus();
}

absl::Status ImportTail::Poll(std::chrono::milliseconds wait) {
  TERRANE_RETURN_IF_ERROR(Read(wait, Position(0), Purpose::kPoll));
  if (pending_.changes_size() > 0 || read_to_.value() - cursor_.value() > kEmptyEntries) return Apply();
  return absl::OkStatus();
}

absl::Status ImportTail::Compare() {
  TERRANE_RETURN_IF_ERROR(Read({}, Position(0), Purpose::kCompare));
  const bool due = cursor_ < read_to_ && host_->clock->Now() - applied_at_ >= kBetweenEmptyBatches;
  if (pending_.changes_size() > 0 || due) TERRANE_RETURN_IF_ERROR(Apply());
  const std::shared_ptr<const Ownership> ownership = host_->ownership();
  const OwnedChunk* const chunk = ownership->FindImport(copy_, move_.id);
  // A range that was copied again may be ahead of the oplog.
  if (!source_digest_ || chunk == nullptr || chunk->import->highest_segment_position > read_to_ ||
      chunk->digest == *source_digest_)
    return absl::OkStatus();
  return DataLoss("at position ", read_to_.value(), " the owner has ", source_digest_->ToString(),
                  ", and the old copy has ", chunk->digest.ToString());
}

absl::Status ImportTail::To(Position position) {
  if (position < read_to_) {
    return FailedPrecondition("the target has already read the oplog up to ", read_to_.value(), ", which is after ",
                              position.value());
  }
  MonotonicTime deadline = host_->clock->Now() + kReachTimeout;
  while (read_to_ < position) {
    TERRANE_RETURN_IF_ERROR(Read(kReadWait, position, Purpose::kTo));
    if (std::cmp_greater_equal(2 * pending_bytes_, pace_.bytes())) {
      TERRANE_RETURN_IF_ERROR(Apply());
      deadline = host_->clock->Now() + kReachTimeout;
    }
    if (read_to_ < position && host_->clock->Now() > deadline) {
      return Unavailable("the source does not reach position ", position.value());
    }
  }
  return cursor_ < position ? Apply() : absl::OkStatus();
}

absl::StatusOr<v1::OplogBatch> ImportTail::ReadFence(Position fence) {
  v1::ReadOplogRequest request;
  *request.mutable_move() = ToProto(move_);
  request.set_copy_id(import_->source_copy.value());
  *request.mutable_range() = ToProto(range_);
  request.set_after(fence.value() - 1);
  request.set_up_to(fence.value());
  request.set_reader(host_->shard);
  TERRANE_ASSIGN_OR_RETURN(v1::OplogBatch batch, source_->ReadOplogOfLeader(request));
  TakeOverLocks(batch);
  return batch;
}

void ImportTail::TakeOverLocks(const v1::OplogBatch& batch) {
  if (!host_->take_over_locks || !batch.has_locks() || batch.entries().empty()) return;
  host_->take_over_locks(copy_, &batch.locks());
  fence_of_locks_ = Position(batch.entries().rbegin()->position());
}

void ImportTail::LearnLocks(Position fence) {
  if (!host_->take_over_locks) return;
  if (fence_of_locks_ != fence) ReadFence(fence).IgnoreError();  // a follower may have sent the fence
  if (fence_of_locks_ != fence) host_->take_over_locks(copy_, nullptr);
}

absl::Status ImportTail::LearnFenceTime(Position fence) {
  if (fence_position_ == fence) return absl::OkStatus();
  // An earlier ImportTail has read the fence, perhaps before a restart.
  TERRANE_ASSIGN_OR_RETURN(const v1::OplogBatch batch, ReadFence(fence));
  if (batch.entries_size() != 1 || !batch.entries(0).entry().has_fence()) {
    return FailedPrecondition("entry ", fence.value(), " of the source is not the fence of this chunk");
  }
  fence_position_ = fence;
  fence_time_ = batch.entries(0).entry().hybrid_time();
  return absl::OkStatus();
}

absl::StatusOr<EntryResult> ImportTail::Complete(const v1::CompleteStep& step) {
  if (FromProto(step.move()) != move_) {
    // The step waited in a queue while its attempt ended. The completion (K) of the new attempt must not name the fence
    // (F) of the old one (trap T63).
    return Unavailable("the step belongs to attempt ", step.move().attempt(), ", the import to attempt ",
                       move_.attempt.value());
  }
  const Position fence(step.fence());
  if (read_to_ > fence) {
    return FailedPrecondition("the target has already read the oplog up to ", read_to_.value(),
                              ", which is after the fence at ", fence.value());
  }
  const MonotonicTime deadline = host_->clock->Now() + kReachTimeout;
  while (read_to_ < fence) {
    TERRANE_RETURN_IF_ERROR(Read(kReadWait, fence, Purpose::kComplete));
    if (read_to_ < fence && pending_bytes_ >= kApplyBytes) TERRANE_RETURN_IF_ERROR(Apply());
    if (read_to_ < fence && host_->clock->Now() > deadline) {
      return Unavailable("the source does not reach the fence at ", fence.value());
    }
  }
  TERRANE_RETURN_IF_ERROR(LearnFenceTime(fence));
  LearnLocks(fence);
  // No write of the source to this chunk is later than its fence.
  TERRANE_RETURN_IF_ERROR(host_->take_over_time(fence_time_));
  std::optional<PendingEntry> rest;
  if (cursor_ < fence) rest.emplace(*host_, TakeBatch(), move_);
  v1::ShardEntry entry;
  v1::CompleteEntry* complete = entry.mutable_complete();
  *complete->mutable_move() = ToProto(move_);
  complete->set_copy_id(copy_.value());
  complete->set_fence(step.fence());
  *complete->mutable_digest() = step.digest();
  complete->set_source_hybrid_time(fence_time_);
  complete->set_token(step.token());
  PendingEntry last(*host_, std::move(entry), move_);
  if (rest) TERRANE_RETURN_IF_ERROR(rest->Wait().status());
  return last.Wait();
}

}  // namespace terrane::shard
