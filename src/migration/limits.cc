#include "migration/limits.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "common/base/strings.h"

namespace terrane::migration {

Limits ReadLimits(const std::function<std::string(const std::string&)>& setting) {
  const auto number = [&](std::string_view name, int64_t otherwise) {
    int64_t value = 0;
    return absl::SimpleAtoi(setting(std::string(name)), &value) && value > 0 ? value : otherwise;
  };
  constexpr Limits kUsual;
  return {.moves_per_shard = number(kMovesPerShardSetting, kUsual.moves_per_shard),
          .moves_in_cluster = number(kMovesInClusterSetting, kUsual.moves_in_cluster),
          .shard_mb_per_s = number(kShardRateSetting, 0),
          .cluster_mb_per_s = number(kClusterRateSetting, 0),
          .least_mb_per_s = setting(kGovernorSetting) == "off" ? 0 : number(kLeastRateSetting, kUsual.least_mb_per_s),
          .least_mb_per_s_per_core = setting(kLeastRateSetting).empty() ? kUsual.least_mb_per_s_per_core : 0,
          .added_latency_ms =
              setting(kAddedLatencySetting) == "0" ? 0 : number(kAddedLatencySetting, kUsual.added_latency_ms),
          .give_up = std::chrono::seconds(number(kGiveUpSetting, kUsual.give_up.count()))};
}

v1::MovePace GovernedPace(const Limits& limits) {
  v1::MovePace pace;
  pace.set_least_mb_per_s(static_cast<double>(limits.least_mb_per_s));
  pace.set_least_mb_per_s_per_core(static_cast<double>(limits.least_mb_per_s_per_core));
  pace.set_added_latency_ms(static_cast<double>(limits.added_latency_ms));
  return pace;
}

void MoveCounts::Add(const std::string& source, const std::string& target) {
  ++shards_[source];
  if (target != source) ++shards_[target];
  ++total_;
}

int64_t MoveCounts::OfShard(const std::string& shard) const {
  const auto found = shards_.find(shard);
  return found == shards_.end() ? 0 : found->second;
}

std::string WhyNotAdmitted(const Limits& limits, const v1::Migration& record, const MoveCounts& under_way,
                           const MoveCounts& earlier) {
  const auto why = [](int64_t running, int64_t waiting, int64_t limit, const std::string& where,
                      std::string_view setting) {
    if (running + std::min<int64_t>(waiting, 1) < limit) return std::string();
    return StrCat("waits for its turn: ", running, " moves are under way ", where,
                  waiting > 0 ? " and others wait before this one" : "", ", the limit is ", limit,
                  " (terrane settings set ", setting, ")");
  };
  for (const std::string& shard : {record.source(), record.target()}) {
    std::string full = why(under_way.OfShard(shard), earlier.OfShard(shard), limits.moves_per_shard, "on " + shard,
                           kMovesPerShardSetting);
    if (!full.empty()) return full;
  }
  return why(under_way.total(), earlier.total(), limits.moves_in_cluster, "in the cluster", kMovesInClusterSetting);
}

v1::MovePace PaceOf(const Limits& limits, const v1::Migration& record, const MoveCounts& copying) {
  v1::MovePace pace = GovernedPace(limits);
  const auto share = [&](int64_t limit, int64_t moves) {
    const double part = static_cast<double>(limit) / static_cast<double>(std::max<int64_t>(moves, 1));
    if (limit > 0 && (pace.most_mb_per_s() == 0 || part < pace.most_mb_per_s())) pace.set_most_mb_per_s(part);
  };
  share(limits.shard_mb_per_s, std::max(copying.OfShard(record.source()), copying.OfShard(record.target())));
  share(limits.cluster_mb_per_s, copying.total());
  return pace;
}

}  // namespace terrane::migration
