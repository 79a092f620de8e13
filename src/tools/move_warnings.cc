#include "tools/move_warnings.h"

#include <algorithm>

#include "common/base/plural.h"
#include "common/base/strings.h"

namespace terrane::tools {

std::vector<std::string> WarningsAboutMove(const v1::StatusResponse& cluster, const v1::Collection& collection,
                                           const v1::KeyRange& chunk, const std::string& target) {
  std::vector<std::string> warnings;
  const auto shard = std::ranges::find(cluster.shards(), target, &v1::Shard::name);
  if (shard == cluster.shards().end()) return warnings;
  const auto ends_before = [](const v1::KeyRange& a, const v1::KeyRange& b) {
    return !a.unbounded() && a.max() <= b.min();
  };
  for (const v1::Zone& zone : collection.zones()) {
    if (ends_before(zone.range(), chunk) || ends_before(chunk, zone.range())) continue;
    if (std::ranges::count(shard->tags(), zone.name()) == 0)
      warnings.push_back(
          StrCat("the chunk has keys of zone ", zone.name(), ", and shard ", target, " is not in that zone"));
  }
  const int64_t voters = std::ranges::count(shard->replicas(), false, &v1::ShardReplica::learner);
  if (voters < cluster.copies()) {
    warnings.push_back(StrCat("shard ", target, " has ", Plural(voters, "voter"), ", and the cluster wants ",
                              cluster.copies(), " copies"));
  }
  return warnings;
}

}  // namespace terrane::tools
