#include "metadata/health/shard_warnings.h"

#include <map>

#include "cluster/health/fullest_disk.h"
#include "common/base/strings.h"
#include "common/base/units.h"
#include "metadata/placement/survey.h"

namespace terrane::metadata {

std::vector<std::string> WarningsAbout(const v1::Shard& shard, const balancer::Policy& policy) {
  std::vector<std::string> warnings;
  const auto [size, used] = DiskOf(shard.statistics(), policy);
  const auto percent =
      size == 0 ? 0 : static_cast<int64_t>(100 * static_cast<double>(used) / static_cast<double>(size));
  if (percent >= policy.disk_warn_percent) {
    const std::string follower = policy.disk_size > 0 ? "" : health::FullestDisk(shard.statistics()).follower;
    warnings.push_back(StrCat(
        "the disk of shard ", shard.name(), " is ", percent, " % full (", FormatBytes(used), " of ", FormatBytes(size),
        ")", follower.empty() ? ". Add" : StrCat(" at its replica ", follower, ". Make room there, or add"),
        " a shard: terrane shard add"));
  }
  int voters = 0;
  std::map<std::string, int> domains;
  for (const v1::ShardReplica& replica : shard.replicas()) {
    if (replica.learner()) continue;
    ++voters;
    const auto domain = shard.failure_domains().find(replica.replica_id());
    const auto region = shard.regions().find(replica.replica_id());
    if (domain != shard.failure_domains().end())
      ++domains[(region == shard.regions().end() ? "" : region->second + "/") + domain->second];
  }
  for (const auto& [domain, count] : domains) {
    if (count == 1 || voters - count > voters / 2) continue;
    warnings.push_back(StrCat("shard ", shard.name(), " stops if ", domain, " fails, which has ", count, " of its ",
                              voters,
                              " replicas. Start a node in another failure domain (terrane node plan), or move a "
                              "replica there by hand (terrane shard replica)"));
  }
  return warnings;
}

}  // namespace terrane::metadata
