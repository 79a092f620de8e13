// Follows the source's oplog: reads it from the cursor on, leaves out what the segments already contain, and proposes
// the rest. Each batch names its positions in the source's log, so each change takes effect exactly once, even after a
// crash.
#pragma once

#include <chrono>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_source.h"
#include "migration/transfer/tail_pace.h"
#include "migration/transfer/tail_speed.h"
#include "terrane/v1/shard.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Use it from one thread. After an error of any function call Refresh before the next one.
class ImportTail {
 public:
  // Host and source must outlive this object.
  ImportTail(const ImportHost* host, ImportSource* source) : host_(host), source_(source) {}

  // Continues from the shard's record of the copy, whose segments must all be there. Forgets what was read but not
  // applied.
  void Refresh(const OwnedChunk& chunk, const MoveRef& move);

  // Reads new entries, waiting up to `wait` if there are none, and applies them. kCancelled: interrupted.
  absl::Status Poll(std::chrono::milliseconds wait);
  // Applies what the source has now, without waiting for more, and compares the running digests. kDataLoss: they differ.
  absl::Status Compare();
  // Applies everything up to exactly `position`, which must not be before read_to().
  absl::Status To(Position position);
  // Reads the rest up to the fence and proposes it together with K, so that one sync stores both. Waits for K.
  // DATA_LOSS with DIGEST_MISMATCH: source and target differ. kUnavailable: the step belongs to another attempt than
  // the one passed to Refresh.
  absl::StatusOr<EntryResult> Complete(const terrane::v1::CompleteStep& step);

  // The source's log has been read up to here: each change is applied, waits to be applied, or is not needed.
  Position read_to() const { return read_to_; }
  Position source_applied() const { return source_applied_; }
  const TailPace& pace() const { return pace_; }
  // How fast the target applies the source's log, measured while there is something to apply.
  double entries_per_s() const { return speed_.EntriesPerSecond(); }

 private:
  // For which public function the oplog is read.
  enum class Purpose { kPoll, kCompare, kTo, kComplete };
  absl::Status Read(std::chrono::milliseconds wait, Position up_to, Purpose purpose);
  // Brings the documents that the batch replaces into the cache, so that the apply thread need not read the disk. Makes
  // patches of large ones. If another batch changes them first, it also moves the cursor, and this one is refused.
  void Prepare(terrane::v1::ImportBatch* batch) const;
  // The entry that advances the cursor of the shard's record to read_to_.
  terrane::v1::ShardEntry TakeBatch();
  absl::Status Apply();
  absl::Status LearnFenceTime(Position fence);
  // Asks the source's leader for the fence alone.
  absl::StatusOr<terrane::v1::OplogBatch> ReadFence(Position fence);
  void TakeOverLocks(const terrane::v1::OplogBatch& batch);
  void LearnLocks(Position fence);

  const ImportHost* const host_;
  ImportSource* const source_;
  MoveRef move_;
  CopyId copy_;
  KeyRange range_;
  std::optional<Import> import_;

  Position cursor_;              // of the shard's record
  Position read_to_;             // >= cursor_
  MonotonicTime applied_at_{0};  // when the last batch was proposed
  Position source_applied_;
  std::optional<ChunkDigest> source_digest_;  // at read_to_
  terrane::v1::ImportBatch pending_;          // changes after cursor_, up to read_to_
  size_t pending_bytes_ = 0;
  TailPace pace_;
  Position fence_position_;  // position of the last fence that was read; its hybrid time follows
  uint64_t fence_time_ = 0;
  Position fence_of_locks_;  // the last one that has brought the locks
  TailSpeed speed_;
};

}  // namespace terrane::shard
