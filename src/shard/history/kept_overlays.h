// The overlays of recent searches. The next search of the same snapshot adds only the newer changes, instead of sorting and
// indexing all of them again.
#pragma once

#include <cstdint>
#include <list>
#include <memory>

#include "common/base/mutex.h"
#include "shard/history/memory_overlay.h"

namespace terrane::shard {

// Thread-safe; does not block. Own it with a shared_ptr.
class KeptOverlays : public std::enable_shared_from_this<KeptOverlays> {
 public:
  struct Kept {
    CollectionId collection;
    uint64_t time = 0;
    std::unique_ptr<MemoryOverlay> overlay;
    uint64_t next_change = 0;  // it has those before this one
    uint64_t work = 0;         // the changes that were visited for it
    int idle_ticks = 0;
  };

  explicit KeptOverlays(size_t most_bytes) : most_bytes_(most_bytes) {}

  // Removes it, so that only one search uses it. If there is none, the result has an empty overlay.
  Kept Take(CollectionId collection, uint64_t time);
  // Returns its overlay, which comes back when the last reference has gone.
  std::shared_ptr<Overlay> Lend(Kept kept);
  // Call it each second.
  void Tick();

 private:
  void GiveBack(Kept kept);

  const size_t most_bytes_;
  Mutex mutex_;
  std::list<Kept> kept_ ABSL_GUARDED_BY(mutex_);  // the one that was used last comes first
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::shard
