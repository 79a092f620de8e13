#include "shard/history/kept_overlays.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace terrane::shard {
namespace {

constexpr uint64_t kLeastKeptWork = 64;
constexpr size_t kMostKeptOverlays = 256;
constexpr int kMostIdleTicks = 10;

}  // namespace

KeptOverlays::Kept KeptOverlays::Take(CollectionId collection, uint64_t time) {
  const MutexLock lock(mutex_);
  const auto found =
      std::ranges::find_if(kept_, [&](const Kept& one) { return one.time == time && one.collection == collection; });
  if (found == kept_.end()) return {collection, time, std::make_unique<MemoryOverlay>()};
  Kept kept = std::move(*found);
  kept_.erase(found);
  bytes_ -= kept.overlay->bytes();
  return kept;
}

std::shared_ptr<Overlay> KeptOverlays::Lend(Kept kept) {
  if (kept.work < kLeastKeptWork) return std::move(kept.overlay);
  Overlay* const overlay = kept.overlay.get();
  return {overlay, [self = shared_from_this(), kept = std::make_shared<Kept>(std::move(kept))](Overlay*) {
            self->GiveBack(std::move(*kept));
          }};
}

void KeptOverlays::GiveBack(Kept kept) {
  if (kept.overlay->bytes() > most_bytes_) return;
  std::list<Kept> dropped;  // freed without the lock
  const MutexLock lock(mutex_);
  kept.idle_ticks = 0;
  bytes_ += kept.overlay->bytes();
  kept_.push_front(std::move(kept));
  while (bytes_ > most_bytes_ || kept_.size() > kMostKeptOverlays) {
    bytes_ -= kept_.back().overlay->bytes();
    dropped.splice(dropped.end(), kept_, std::prev(kept_.end()));
  }
}

void KeptOverlays::Tick() {
  std::list<Kept> dropped;
  const MutexLock lock(mutex_);
  for (Kept& kept : kept_) ++kept.idle_ticks;
  while (!kept_.empty() && kept_.back().idle_ticks > kMostIdleTicks) {
    bytes_ -= kept_.back().overlay->bytes();
    dropped.splice(dropped.end(), kept_, std::prev(kept_.end()));
  }
}

}  // namespace terrane::shard
