#include "metadata/reshard/reshard_layout.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/base/status.h"
#include "document/schema_specs.h"
#include "metadata/state/global_indexes.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

bool TakesChunksOfZone(const State& state, const std::string& name, const std::string& zone) {
  const v1::Shard* const shard = state.FindShard(name);
  return shard != nullptr && !shard->has_drain() && std::ranges::count(shard->tags(), zone) > 0;
}

}  // namespace

absl::Status CheckPlacesOfResharding(const State& state, const v1::Resharding& record) {
  for (const std::string& name : record.shards()) {
    const v1::Shard* const shard = state.FindShard(name);
    if (shard == nullptr)
      return rpc::WithReason(InvalidArgument("shards: no shard ", name), v1::ErrorDetail::NO_SUCH_SHARD);
    if (shard->has_drain()) return InvalidArgument("shards: shard ", name, " drains, so it gets no chunks");
  }
  for (const v1::Zone& zone : record.zones()) {
    const auto takes = [&](const auto& shard) {
      return TakesChunksOfZone(state, shard.first, zone.name()) &&
             (record.shards().empty() || std::ranges::count(record.shards(), shard.first) > 0);
    };
    if (std::ranges::none_of(state.shards(), takes))
      return InvalidArgument("zones: no shard that may get chunks is in zone ", zone.name());
  }
  return absl::OkStatus();
}

absl::Status LayOutChunks(const State& state, const google::protobuf::RepeatedPtrField<v1::Zone>& zones,
                          const std::vector<std::string>& points, const std::vector<std::string>& shards,
                          v1::MetadataCommand::AdvanceResharding* target) {
  std::set<std::string> beginnings(points.begin(), points.end());
  beginnings.emplace();
  std::map<std::string, std::vector<std::string>> takers = {{"", shards}};  // by zone
  for (const v1::Zone& zone : zones) {
    beginnings.insert(zone.range().min());
    if (!zone.range().unbounded()) beginnings.insert(zone.range().max());
    std::vector<std::string>& own = takers[zone.name()] = shards;
    std::erase_if(own, [&](const std::string& shard) { return !TakesChunksOfZone(state, shard, zone.name()); });
    if (own.empty()) return Unavailable("no shard of zone ", zone.name(), " answers");
  }
  std::map<std::string, size_t> turns;
  auto next = zones.begin();
  for (const std::string& min : beginnings) {
    if (next != zones.end() && !next->range().unbounded() && next->range().max() <= min) ++next;
    const std::string zone = next != zones.end() && next->range().min() <= min ? next->name() : "";
    if (!min.empty()) target->add_split_points(min);
    target->add_shards(takers[zone][turns[zone]++ % takers[zone].size()]);
  }
  return absl::OkStatus();
}

bool GainsCollatedIds(const v1::Collection& source) {
  const auto keeps_ids_unique = [](const v1::Index& index) {
    return index.name() == "_id_" && index.unique() && index.state() == v1::Index::READY;
  };
  return source.resharding().kind() == v1::UNSHARD && !source.options().collation().empty() &&
         std::ranges::none_of(source.indexes(), keeps_ids_unique);
}

std::optional<v1::Index> IdIndexOfTarget(const v1::Collection& source, const document::ShardKeyPattern& new_key) {
  v1::Index wanted = document::IdIndex(source.options().collation());
  wanted.set_unique(GainsCollatedIds(source));
  if (wanted.unique()) return wanted;
  if (new_key.is_spread()) {
    // A restore builds its indexes afterwards. The source of any other spread by a field has this one, with its entries.
    const bool is_passed_on = new_key.is_spread_by_field() || !source.options().collation().empty();
    return is_passed_on || source.resharding().step() != 0 ? std::nullopt : std::optional(wanted);
  }
  if (new_key.paths().front() == "_id") return std::nullopt;
  // The entries of a global index name the old shard keys. After the switch, they find their documents by `_id`.
  bool has_global = false;
  for (const v1::Index& index : source.indexes()) {
    if (index.state() == v1::Index::FAILED) continue;
    if (index.name() == wanted.name() || (index.key() == wanted.key() && index.filter().empty())) return std::nullopt;
    const bool is_local = ContainsShardKey(index, new_key.spec());
    has_global = has_global || ((index.unique() || index.prepare_unique()) && !is_local);
  }
  return has_global ? std::optional(wanted) : std::nullopt;
}

}  // namespace terrane::metadata
