// What the leader keeps away from data that is about to leave this shard. It is only in memory: a new leader gets the step
// again, and closes the data again.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "shard/state/prepared.h"

namespace terrane::shard {

// Thread-safe; does not block.
class Closures {
 public:
  // ---- a fence waits for the locks of its chunks, so no new ones may come -------------------------------------------

  // Replaces what the last call has said about these chunks. A time that has passed opens them.
  void AwaitFence(const std::vector<CopyRange>& chunks, MonotonicTime now, MonotonicTime until) {
    MutexLock lock(mutex_);
    std::erase_if(fences_, [&](const auto& fence) {
      return fence.second <= now || std::ranges::find(chunks, fence.first) != chunks.end();
    });
    if (until <= now) return;
    for (const CopyRange& chunk : chunks) fences_.emplace_back(chunk, until);
  }

  bool AwaitsFence(const terrane::v1::PrepareEntry& entry, MonotonicTime now) const {
    MutexLock lock(mutex_);
    for (const auto& [chunk, until] : fences_) {
      for (const terrane::v1::WriteEntry& part : entry.parts()) {
        if (until <= now || CopyId(part.copy_id()) != chunk.first) continue;
        for (const terrane::v1::Change& change : part.changes()) {
          if (chunk.second.Contains(change.shard_key())) return true;
        }
      }
    }
    return false;
  }

  // ---- a drop waits until no shard needs an outcome of its collection, so no new ones may come ------------------------

  // A commit over several shards keeps this until its entry is applied. Null: the collection is being dropped.
  using Passage = std::shared_ptr<const bool>;
  Passage Enter(CollectionId collection) {
    MutexLock lock(mutex_);
    if (dropped_.contains(collection)) return nullptr;
    Passage passage = passages_[collection].lock();
    if (passage == nullptr) passages_[collection] = passage = std::make_shared<const bool>();
    return passage;
  }

  // Returns false while commits that have entered before are under way.
  bool CloseForDrop(CollectionId collection) {
    MutexLock lock(mutex_);
    dropped_.insert(collection);
    if (!passages_[collection].expired()) return false;
    passages_.erase(collection);
    return true;
  }

 private:
  mutable Mutex mutex_;
  std::vector<std::pair<CopyRange, MonotonicTime>> fences_ ABSL_GUARDED_BY(mutex_);
  std::set<CollectionId> dropped_ ABSL_GUARDED_BY(mutex_);
  std::map<CollectionId, std::weak_ptr<const bool>> passages_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
