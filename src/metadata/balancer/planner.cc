#include "metadata/balancer/planner.h"

#include <algorithm>

#include "metadata/balancer/goals.h"

namespace terrane::balancer {
namespace {

// The first zone that ends after the key.
auto ZoneFrom(const std::vector<Zone>& zones, const std::string& key) {
  return std::ranges::partition_point(zones,
                                      [&](const Zone& zone) { return zone.range.max && *zone.range.max <= key; });
}

}  // namespace

const Zone* ZoneOf(const Snapshot& snapshot, ChunkIndex index) {
  const Chunk& chunk = snapshot.chunks[index];
  const std::vector<Zone>& zones = snapshot.collections[chunk.collection].zones;
  const auto zone = ZoneFrom(zones, chunk.min);
  return zone != zones.end() && zone->range.min <= chunk.min ? &*zone : nullptr;
}

std::string ZoneBorderIn(const Snapshot& snapshot, ChunkIndex index) {
  const Chunk& chunk = snapshot.chunks[index];
  const std::vector<Zone>& zones = snapshot.collections[chunk.collection].zones;
  const auto zone = ZoneFrom(zones, chunk.min);
  if (zone == zones.end()) return "";
  std::string border = zone->range.min > chunk.min ? zone->range.min : zone->range.max.value_or("");
  return !snapshot.HasNext(index) || border < snapshot.chunks[index + 1].min ? border : "";
}

Plan MakePlan(const Snapshot& snapshot, const Policy& policy, Scope scope) {
  Ledger ledger(snapshot, policy);
  UniteDatabases(ledger, scope);
  FollowZones(ledger, scope);
  Drain(ledger);
  if (scope == Scope::kEverything) {
    RelieveDisks(ledger);
    if (snapshot.unsettled.empty()) {
      ReviseSpreads(ledger);
      SpreadLargeDatabases(ledger);
      Level(ledger);
      SpreadCrowdedDatabases(ledger);
    }
    SplitLargeChunks(ledger);
    if (snapshot.unsettled.empty()) MergeSmallChunks(ledger);
  }
  return ledger.Finish();
}

}  // namespace terrane::balancer
