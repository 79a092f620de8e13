#include "metadata/state/zone_checks.h"

#include <algorithm>
#include <vector>

#include "cluster/routing/expected_zones.h"
#include "cluster/routing/range_proto.h"
#include "common/base/status.h"

namespace terrane::metadata {
namespace {

std::vector<std::string> ShardsThatServeZone(const State& state, const std::string& zone) {
  std::vector<std::string> names;
  for (const auto& [name, shard] : state.shards()) {
    if (!shard.has_drain() && std::ranges::count(shard.tags(), zone) > 0) names.push_back(name);
  }
  return names;
}

bool IsSameZoneRange(const v1::Zone& a, const v1::Zone& b) {
  return a.name() == b.name() && routing::FromProto(a.range()) == routing::FromProto(b.range());
}

}  // namespace

absl::Status CheckZonesAre(const v1::Collection& record, const v1::ExpectedZones& expected) {
  const v1::ExpectedZones present = routing::ExpectedZonesOf(record);
  if (present.collection_id() == expected.collection_id() && present.sharded() == expected.sharded() &&
      present.planned_zones() == expected.planned_zones() &&
      std::ranges::equal(present.zones(), expected.zones(), IsSameZoneRange))
    return absl::OkStatus();
  return routing::ZonesHaveChanged(record.name());
}

absl::Status CheckZoneHasShard(const State& state, const std::string& zone) {
  if (zone.empty() || !ShardsThatServeZone(state, zone).empty()) return absl::OkStatus();
  return FailedPrecondition("no shard is in zone ", zone, ". First: terrane shard tag SHARD --add ", zone);
}

absl::Status CheckMayLeaveZone(const State& state, const std::string& shard, const std::string& zone) {
  if (ShardsThatServeZone(state, zone) != std::vector{shard}) return absl::OkStatus();
  for (const auto& [id, entry] : state.collections()) {
    if (entry.record.state() == v1::Collection::DROPPING) continue;
    if (std::ranges::count(entry.record.zones(), zone, &v1::Zone::name) == 0) continue;
    return FailedPrecondition(shard, " is the last shard of zone ", zone, ", which has a range of ",
                              entry.record.name(), ". First tag another shard, or unset the range (terrane zone list)");
  }
  return absl::OkStatus();
}

}  // namespace terrane::metadata
