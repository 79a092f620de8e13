// Lets a slow disk do the reads of many log entries at once. Without it, the apply thread would wait for them one by one,
// and a follower could not keep up with a leader that serves many clients.
//
// It costs nothing until the apply thread needs something that is not in memory (ApplyBatch::BeforeDiskReads). It only
// fills the cache, so it changes no result.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <string_view>

#include "replication/state_machine.h"
#include "shard/state/indexes.h"
#include "storage/apply_batch.h"
#include "storage/prefetch_list.h"
#include "storage/store.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Adds what the check of unique indexes reads when `old` becomes `document`.
void AddUniqueReads(CopyId copy, const IndexesOfCopy& indexes, std::optional<std::string_view> old,
                    std::string_view document, storage::PrefetchList* list);

// For the apply thread, during one call of Apply.
class ApplyPrefetch {
 public:
  // All arguments must outlive this object.
  ApplyPrefetch(storage::Store* store, storage::ApplyBatch* batch, const Indexes* indexes,
                std::span<const replication::CommittedEntry> entries)
      : store_(*store), batch_(*batch), indexes_(*indexes), entries_(entries) {}

  // The entry with this index is applied next.
  void Reach(size_t entry) { current_ = entry; }
  // Reads for the next changes. False: it has already read for all those of the current entry.
  bool ReadMore();

 private:
  struct Upcoming {
    size_t entry = 0;
    CopyId copy;
    terrane::v1::Change change;
  };

  void ListChanges(size_t index);
  void ReadOldVersions(size_t count);
  void ReadUniqueValues(size_t count);

  storage::Store& store_;
  storage::ApplyBatch& batch_;
  const Indexes& indexes_;
  const std::span<const replication::CommittedEntry> entries_;
  size_t current_ = 0;
  size_t unlisted_ = 0;  // the first entry whose changes have not been in upcoming_
  std::deque<Upcoming> upcoming_;
};

}  // namespace terrane::shard
