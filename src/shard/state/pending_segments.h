// Adds the files of segments to the store on a thread of its own, so that the apply thread does not wait for the disk.
//
// The state has a record of the pending segments, and after a restart they are added again. That must not undo later
// changes. So before the apply thread changes or reads the documents of a copy, it waits for its segments and removes
// them from the record, in the same batch or an earlier one. Until then no entry has changed the copy, so the files may
// also be durable before their entries are. The same holds for the files of an index and its key range (indexes.h).
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/runtime/executor.h"
#include "storage/store.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

class PendingSegments {
 public:
  using TakeFiles = std::function<absl::Status(CopyId, std::span<const storage::SegmentFile>)>;
  explicit PendingSegments(storage::Store* store) : store_(*store) {}

  // ---- on the apply thread ----
  // Begins to add the segments that the state names.
  absl::Status Load(const storage::ReadView& view);
  // `provide` fetches files that are missing or damaged; it may be null.
  void Add(const terrane::v1::IngestSegment& segment, const TakeFiles& provide, storage::ApplyBatch* batch);
  // Waits for the segments of the copy (nullopt: of all), and removes them from the record. Calls `again` for one that has
  // failed. With `only_documents`, files of indexes stay pending.
  absl::Status Settle(std::optional<CopyId> copy, bool only_documents, const TakeFiles& again,
                      storage::ApplyBatch* batch);
  // Call it when the batch is in the store.
  void Committed();
  // For a state that is going to be replaced: waits for the thread, and forgets everything.
  void Forget();

  // ---- on any thread ----
  // Returns when the store has the copy's segments, or why it has not. nullopt: those of all copies.
  absl::Status Await(std::optional<CopyId> copy) const;
  // Whether the record in the store may name this file.
  bool Needs(std::string_view file) const;

 private:
  struct Segment {
    terrane::v1::IngestSegment entry;
    std::optional<absl::Status> result;  // nullopt: the thread has not finished it
    TakeFiles provide;
    bool is_taken = false;
  };
  // The next segment. If it is of an index, also such segments of other copies, which then share the syncs.
  std::vector<Segment*> TakeNext();
  void IngestNext();
  absl::Status IngestAlone(const Segment& segment);
  void Begin(const terrane::v1::IngestSegment& entry, const TakeFiles& provide);
  bool Finished(std::optional<CopyId> copy) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Save(storage::ApplyBatch* batch);
  // Only the apply thread adds and removes segments, so it reads their entries, and finished results, without the lock.
  const std::list<Segment>& SegmentsForApplyThread() const { return ABSL_TS_UNCHECKED_READ(segments_); }

  storage::Store& store_;
  mutable Mutex mutex_;
  mutable ConditionVariable finished_;
  std::list<Segment> segments_ ABSL_GUARDED_BY(mutex_);
  // The files that the store's record names, or the one in the open batch. Only the apply thread changes it.
  std::set<std::string, std::less<>> needed_ ABSL_GUARDED_BY(mutex_);
  bool changed_ = false;              // the open batch has a new record
  std::unique_ptr<Executor> thread_;  // null until the first segment
};

std::vector<storage::SegmentFile> FilesOf(const terrane::v1::IngestSegment& segment);

}  // namespace terrane::shard
