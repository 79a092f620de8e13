#include "metadata/levels.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "metadata/node.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtShards(50);

// Returns the shards whose logs have a smaller level.
std::vector<std::string> ShardsBelow(const Node& node, uint32_t level) {
  std::vector<std::string> below;
  const std::vector<std::string> names = node.Read([](const State& state) {
    std::vector<std::string> all;
    for (const auto& [name, shard] : state.shards()) all.push_back(name);
    return all;
  });
  for (const std::string& name : names) {
    const auto report = node.registry().Find(name);
    if (!report || report->statistics.feature_level() < level) below.push_back(name);
  }
  return below;
}

}  // namespace

std::vector<ProcessLevel> LevelsOfProcesses(const Node& node) {
  std::vector<ProcessLevel> processes;
  for (const replication::MemberStatus& member : node.Members()) {
    const bool answers = member.leads || member.silent < kShardSilence;
    processes.push_back(
        {StrCat("metadata node ", member.replica.value(), " at ", member.address), answers ? member.feature_level : 0});
  }
  const auto shards = node.Read([](const State& state) { return state.shards(); });
  for (const auto& [name, shard] : shards) {
    const auto report = node.registry().Find(name);
    const bool silent = node.clock()->Now() - node.registry().SilentSince(name) >= kShardSilence;
    if (!report || silent || report->statistics.replicas().empty()) {
      processes.push_back({"shard " + name, 0});
      continue;
    }
    for (const v1::ReplicaStatus& replica : report->statistics.replicas()) {
      const bool answers =
          replica.leader() || std::chrono::milliseconds(replica.silent_ms()) < std::chrono::milliseconds(kShardSilence);
      // A leader of the first level does not report levels.
      const uint32_t level = report->statistics.feature_level() == 0 ? kFirstFeatureLevel : replica.feature_level();
      processes.push_back({StrCat("replica ", replica.replica_id(), " of shard ", name, " at ", replica.endpoint()),
                           answers ? level : 0});
    }
  }
  for (const v1::ProxyInfo& proxy : node.proxies().List()) {
    processes.push_back({"the proxy at " + proxy.endpoint(), proxy.feature_level()});
  }
  return processes;
}

uint32_t PossibleLevel(const std::vector<ProcessLevel>& processes, uint32_t present) {
  uint32_t possible = kFeatureLevel;
  for (const ProcessLevel& process : processes)
    possible = std::min(possible, process.level == 0 ? present : process.level);
  return std::max(possible, present);
}

absl::StatusOr<v1::FinishUpgradeResponse> FinishUpgrade(Node& node, const v1::FinishUpgradeRequest& request,
                                                        MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  const std::vector<ProcessLevel> processes = LevelsOfProcesses(node);
  const uint32_t newest = std::max(NewestLevel(processes), node.options().feature_level);
  const uint32_t level = request.level() != 0 ? request.level() : newest;
  if (level > newest)
    return InvalidArgument("level: this version knows feature levels up to ", newest, ", not ", level);
  const uint32_t present = node.Read([](const State& state) { return state.feature_level(); });
  TERRANE_RETURN_IF_ERROR(CheckAllKnow(processes, level, present));
  if (present < level) {
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.mutable_raise_level()->set_level(level);
    TERRANE_RETURN_IF_ERROR(node.Commit(std::move(command), deadline).status());
  }
  // Each shard hears of it with the answer to its next heartbeat.
  std::vector<std::string> below = ShardsBelow(node, level);
  while (!below.empty()) {
    TERRANE_RETURN_IF_ERROR(node.CheckLeader());
    if (node.clock()->Now() + kBetweenLooksAtShards >= deadline) {
      return Unavailable("the cluster has feature level ", level,
                         ", but these shards have not followed yet: ", absl::StrJoin(below, ", "),
                         "; repeat the command");
    }
    std::this_thread::sleep_for(kBetweenLooksAtShards);
    below = ShardsBelow(node, level);
  }
  v1::FinishUpgradeResponse response;
  response.set_level(level);
  return response;
}

}  // namespace terrane::metadata
