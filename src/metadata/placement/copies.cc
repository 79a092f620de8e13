#include "metadata/placement/copies.h"

#include <algorithm>
#include <map>

#include "absl/strings/numbers.h"
#include "common/base/plural.h"
#include "common/base/strings.h"
#include "metadata/balancer/policy.h"

namespace terrane::metadata {
namespace {

int VotersAndLearnersOf(const v1::Shard& shard) {
  return static_cast<int>(std::ranges::count(shard.replicas(), false, &v1::ShardReplica::non_voter));
}

// Stays the same while one replica is replaced, or copies its data again.
int DesignedCopies(const v1::Shard& shard) {
  if (VotersOf(shard) >= 4 && VotersAndLearnersOf(shard) >= 5) return 5;
  return VotersOf(shard) >= 2 ? 3 : 1;
}

}  // namespace

int VotersOf(const v1::Shard& shard) {
  return std::max(1, static_cast<int>(std::ranges::count(shard.replicas(), false, &v1::ShardReplica::learner)));
}

int WantedCopies(const State& state) {
  int fewest = 0;
  if (absl::SimpleAtoi(state.Setting(balancer::kCopiesSetting), &fewest)) return fewest;
  int most = 1;
  const auto& chunks = state.ChunksOfShards();
  for (const auto& [name, shard] : state.shards()) {
    const int copies = DesignedCopies(shard);
    most = std::max(most, copies);
    if (chunks.contains(name)) fewest = fewest == 0 ? copies : std::min(fewest, copies);
  }
  return fewest == 0 ? most : fewest;
}

std::vector<std::string> ShardsThatTakeChunks(const State& state, const std::string& without) {
  const int wanted = WantedCopies(state);
  std::map<int, std::vector<std::string>> by_voters;
  for (const auto& [name, shard] : state.shards()) {
    if (!shard.has_drain() && name != without) by_voters[std::min(VotersOf(shard), wanted)].push_back(name);
  }
  return by_voters.empty() ? std::vector<std::string>() : by_voters.rbegin()->second;
}

std::vector<std::string> WarningsAboutCopies(const State& state) {
  std::vector<std::string> warnings;
  const int wanted = WantedCopies(state);
  int most = wanted;
  for (const auto& [name, shard] : state.shards()) {
    most = std::max(most, DesignedCopies(shard));
    if (VotersOf(shard) >= wanted) continue;
    warnings.push_back(StrCat("shard ", name, " is incomplete and gets no chunks: it has ",
                              tools::Plural(VotersOf(shard), "voter"), ", and the cluster wants ", wanted, " copies. ",
                              VotersAndLearnersOf(shard) >= wanted
                                  ? "Its other replicas are copying the data"
                                  : StrCat("Add replicas, or change ", balancer::kCopiesSetting)));
  }
  if (most > wanted && state.Setting(balancer::kCopiesSetting).empty()) {
    warnings.push_back(StrCat("the shards keep between ", wanted, " and ", most,
                              " copies, so a move can leave data with ", "fewer. Choose: terrane settings set ",
                              balancer::kCopiesSetting, " ", most));
  }
  return warnings;
}

}  // namespace terrane::metadata
