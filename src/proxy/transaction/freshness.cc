#include "proxy/transaction/freshness.h"

#include <algorithm>

namespace terrane::proxy {

uint64_t Freshness::LeastTime() const {
  uint64_t least = 0;
  for (const auto& [shard, time] : times_->written_until) least = std::max(least, time);
  return least;
}

bool Freshness::IsCovered(const std::string& shard, uint64_t time) const {
  const auto told = times_->written_until.find(shard);
  return (told != times_->written_until.end() && told->second <= time) || covered_later_.contains(shard);
}

bool Freshness::Holds(const routing::ChunkMap& map, CollectionId collection, const std::string& shard,
                      uint64_t written_until, uint64_t time) {
  // A chunk that has arrived before `time` has no later write of its former owner.
  if (written_until <= time) {
    if (!IsCovered(shard, time)) covered_later_.insert(shard);
    return true;
  }
  if (!IsCovered(shard, time)) return false;
  if (map.FindCollection(collection) == times_->map->FindCollection(collection)) return true;
  // The chunk may have come from any shard.
  return std::ranges::all_of(map.shards(), [&](const auto& one) { return IsCovered(one.first, time); });
}

}  // namespace terrane::proxy
