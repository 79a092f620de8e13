#include "metadata/state/node_records.h"

#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "common/base/strings.h"

namespace terrane::metadata {

const v1::NodeRecord* RecordFor(const State& state, const v1::NodeRecord& reported) {
  const auto [first, last] = reported.number() != 0 ? state.nodes().equal_range(reported.number())
                                                    : std::pair(state.nodes().begin(), state.nodes().end());
  const v1::NodeRecord* at_address = nullptr;
  for (auto entry = first; entry != last; ++entry) {
    const v1::NodeRecord& record = entry->second;
    if (record.id() == reported.id()) return &record;
    if (record.address() != reported.address() || record.stage() == v1::NodeRecord::RETIRED) continue;
    if (at_address == nullptr || record.address_version() > at_address->address_version()) at_address = &record;
  }
  return at_address;
}

bool HasNumber(const State& state, uint64_t number) {
  return state.nodes().contains(number);
}

bool HasNews(const v1::NodeRecord& reported, const v1::NodeRecord& known) {
  return reported.id() != known.id() || reported.address() != known.address() ||
         reported.address_version() > known.address_version() || reported.failure_domain() != known.failure_domain() ||
         reported.region() != known.region() || reported.shard() != known.shard() ||
         reported.metadata() != known.metadata();
}

// A new member does not run its role yet, and a group learns of a new address later than the record.
const v1::NodeRecord* NodeOf(const State& state, const std::string& shard, uint64_t replica,
                             const std::string& endpoint) {
  const auto [first, last] = state.nodes().equal_range(replica);
  const v1::NodeRecord* found = nullptr;
  for (auto entry = first; entry != last; ++entry) {
    const v1::NodeRecord& record = entry->second;
    const bool runs_it = shard.empty() ? record.metadata() : record.shard() == shard;
    if (!runs_it && record.address() != endpoint) continue;
    if (found == nullptr || record.stage() != v1::NodeRecord::RETIRED) found = &record;
  }
  return found;
}

absl::StatusOr<const v1::NodeRecord*> NodeNamed(const State& state, const std::string& name) {
  const v1::NodeRecord* found = nullptr;
  for (const auto& [number, record] : state.nodes()) {
    if (record.stage() == v1::NodeRecord::RETIRED || (name != record.address() && name != StrCat(number))) continue;
    if (found != nullptr) {
      return InvalidArgument("two nodes have the name ", name, ": ", found->number(), " at ", found->address(),
                             ", and ", number, " at ", record.address(), ". Name the one by what differs");
    }
    found = &record;
  }
  if (found == nullptr) return NotFound("there is no node ", workload::Excerpt(name), " (terrane node list)");
  return found;
}

std::string ShardToBegin(const State& state, const v1::NodeRecord& node) {
  const std::string& name = node.begins_shard();
  return state.FindShard(name) != nullptr || state.IsRemoved(name) ? "" : name;
}

std::string NoLongerBelongs(uint64_t number) {
  return StrCat("node ", number,
                " no longer belongs to the cluster: it was retired, its shard was removed, or another node has ",
                "taken its place. To add this machine again, start with an empty --dir and --join HOST:PORT");
}

}  // namespace terrane::metadata
