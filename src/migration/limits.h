// How many moves may run, and how fast. The settings of the cluster (docs/reference/settings.md) change this at any time. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/limits/pace_limits.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::migration {

inline constexpr std::string_view kMovesPerShardSetting = "migration.moves_per_shard";
inline constexpr char kMovesInClusterSetting[] = "migration.moves_in_cluster";
inline constexpr char kShardRateSetting[] = "migration.mb_per_s_per_shard";
inline constexpr char kClusterRateSetting[] = "migration.mb_per_s_in_cluster";
inline constexpr char kGovernorSetting[] = "migration.governor";
inline constexpr char kLeastRateSetting[] = "migration.least_mb_per_s";
inline constexpr char kAddedLatencySetting[] = "migration.added_latency_ms";
inline constexpr char kGiveUpSetting[] = "migration.give_up_seconds";

struct Limits {
  int64_t moves_per_shard = 4;
  int64_t moves_in_cluster = 64;
  int64_t shard_mb_per_s = 0;  // 0: no limit, like the next one
  int64_t cluster_mb_per_s = 0;
  int64_t least_mb_per_s = kUsualLeastMbPerSecond;                 // 0: the governor is off
  int64_t least_mb_per_s_per_core = kUsualLeastMbPerSecondOfCore;  // 0: an operator has set the least rate
  int64_t added_latency_ms = kUsualAddedLatencyMs;
  std::chrono::seconds give_up{600};
};

// `setting` returns "" for the default.
Limits ReadLimits(const std::function<std::string(const std::string&)>& setting);

// For all work that the governor paces: moves, index builds and reshardings.
v1::MovePace GovernedPace(const Limits& limits);

// Counts moves, for each shard and for the cluster.
class MoveCounts {
 public:
  void Add(const std::string& source, const std::string& target);
  int64_t OfShard(const std::string& shard) const;
  int64_t total() const { return total_; }

 private:
  std::map<std::string, int64_t> shards_;
  int64_t total_ = 0;
};

// Why a planned move must wait, for people; empty: it may begin. `earlier` has the shards of planned moves with smaller ids.
// Together those keep one place free on each of their shards, so that later moves cannot pass them forever.
std::string WhyNotAdmitted(const Limits& limits, const v1::Migration& record, const MoveCounts& under_way,
                           const MoveCounts& earlier);

// The moves that are copying share the limits equally.
v1::MovePace PaceOf(const Limits& limits, const v1::Migration& record, const MoveCounts& copying);

}  // namespace terrane::migration
