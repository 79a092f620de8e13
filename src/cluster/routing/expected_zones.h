// A proxy reads the zones of a collection, decides, and then asks for a change. The change names what the proxy has read, so
// the metadata service refuses it if another proxy was faster. Pure.
#pragma once

#include <string_view>

#include "common/base/status.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::routing {

inline v1::ExpectedZones ExpectedZonesOf(const v1::Collection& record) {
  v1::ExpectedZones expected;
  expected.set_collection_id(record.id());
  expected.set_sharded(!record.unsharded() && !record.spread());
  *expected.mutable_zones() = record.zones();
  expected.set_planned_zones(record.balancing().planned_zones());
  return expected;
}

inline constexpr std::string_view kZonesHaveChanged = "its zones or its shard key have changed meanwhile";

// The refusal. It has changed nothing, so the caller can read the collection again and repeat its decision.
inline absl::Status ZonesHaveChanged(std::string_view collection) {
  return Aborted(collection, ": ", kZonesHaveChanged);
}
inline bool IsChangeOfZones(const absl::Status& status) {
  return absl::IsAborted(status) && MessageOf(status).ends_with(kZonesHaveChanged);
}

}  // namespace terrane::routing
