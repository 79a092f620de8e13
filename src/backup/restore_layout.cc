#include "backup/restore_layout.h"

#include <algorithm>
#include <set>
#include <utility>

namespace terrane::tools {

RestoreLayout::RestoreLayout(const v1::ArchivedCatalog& saved, std::vector<std::string> shards)
    : same_number_(std::cmp_equal(shards.size(), saved.catalog().shards_size())), all_{std::move(shards)} {
  std::set<std::string> unused(all_.shards.begin(), all_.shards.end());
  for (const std::string& shard : saved.catalog().shards()) {
    if (unused.erase(shard) > 0) successors_[shard] = shard;
  }
  for (const std::string& shard : saved.catalog().shards()) {
    if (same_number_ && !successors_.contains(shard)) successors_[shard] = unused.extract(unused.begin()).value();
    const auto tags = saved.tags().find(shard);
    if (tags == saved.tags().end() || !successors_.contains(shard)) continue;
    for (const std::string& tag : tags->second.tags()) zones_[tag].shards.push_back(successors_[shard]);
  }
}

std::string RestoreLayout::SuccessorOf(const std::string& saved) const {
  const auto successor = successors_.find(saved);
  return successor == successors_.end() ? "" : successor->second;
}

const std::string& RestoreLayout::Place(const v1::Collection& collection, const v1::Chunk& chunk) {
  const auto successor = successors_.find(chunk.shard());
  if (successor != successors_.end() && (same_number_ || chunk.pinned())) return successor->second;
  const std::string& key = chunk.range().min();
  const auto zone = std::partition_point(collection.zones().begin(), collection.zones().end(), [&](const v1::Zone& z) {
    return !z.range().unbounded() && z.range().max() <= key;
  });
  const bool in_zone = zone != collection.zones().end() && zone->range().min() <= key && zones_.contains(zone->name());
  Turns& turns = in_zone ? zones_.at(zone->name()) : all_;
  return turns.shards[turns.next++ % turns.shards.size()];
}

}  // namespace terrane::tools
