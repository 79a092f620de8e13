#include "metadata/balancer/consolidation.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include "common/base/status.h"
#include "common/base/units.h"
#include "metadata/balancer/ledger.h"

namespace terrane::balancer {

absl::StatusOr<std::vector<ShardIndex>> ChooseShardsToDrain(const Snapshot& snapshot, const Policy& policy,
                                                            const ConsolidationWish& wish) {
  const Ledger ledger(snapshot, policy);
  const int64_t percent = wish.keep > 0 ? policy.disk_limit_percent : policy.disk_warn_percent;
  const auto room_of = [&](ShardIndex shard) {
    if (!ledger.Takes(shard)) return 0.0;
    const auto disk = static_cast<double>(snapshot.shards[shard].disk_bytes);
    constexpr double kUnknownDisk = 1e15;
    return disk == 0 ? kUnknownDisk
                     : std::max(0.0, disk * (static_cast<double>(percent) - ledger.PercentOfDisk(shard)) / 100);
  };
  std::vector<ShardIndex> order;
  for (ShardIndex shard = 0; shard < snapshot.shards.size(); ++shard) {
    if (snapshot.shards[shard].answers && !snapshot.shards[shard].draining) order.push_back(shard);
  }
  auto staying = static_cast<int64_t>(order.size());
  double load = 0;
  for (ShardIndex shard = 0; shard < snapshot.shards.size(); ++shard) load += ledger.sums(shard).load;
  double room = 0;
  int64_t leaving = 0;
  for (const ShardIndex shard : order) room += room_of(shard);
  for (ShardIndex shard = 0; shard < snapshot.shards.size(); ++shard)
    leaving += snapshot.shards[shard].draining ? ledger.sums(shard).bytes : 0;
  std::vector<size_t> left_in_zone;
  left_in_zone.reserve(static_cast<size_t>(ledger.zones()));
  for (int zone = 0; zone < ledger.zones(); ++zone) left_in_zone.push_back(ledger.Pool(zone).size());
  // Of equal shards, the first ones stay.
  std::ranges::reverse(order);
  const auto worth_of = [&](ShardIndex shard) { return shard < wish.worth.size() ? wish.worth[shard] : ShardWorth(); };
  std::ranges::stable_sort(order, {}, [&](ShardIndex shard) {
    return std::tuple(worth_of(shard).replicas, worth_of(shard).runs_metadata, ledger.sums(shard).bytes);
  });

  std::vector<ShardIndex> chosen;
  std::string why = StrCat("the cluster has only ", staying, staying == 1 ? " shard" : " shards", " in use");
  const auto why_it_stays = [&](ShardIndex shard) -> std::string {
    const std::string& name = snapshot.shards[shard].name;
    if (std::ranges::any_of(ledger.UnitsOn(shard), &Unit::pinned)) return name + " has pinned chunks";
    for (int zone = 0; zone < ledger.zones(); ++zone) {
      if (ledger.InZone(shard, zone) && left_in_zone[static_cast<size_t>(zone)] == (ledger.Takes(shard) ? 1U : 0U))
        return name + " is the last shard of a zone";
    }
    if (load > wish.most_load * static_cast<double>(staying - 1)) {
      return StrCat("the others would each serve ", static_cast<int64_t>(load) / (staying - 1),
                    " requests/s, which is above ", static_cast<int64_t>(wish.most_load), " (--most-requests)");
    }
    if (static_cast<double>(leaving + ledger.sums(shard).bytes) <= room - room_of(shard)) return "";
    return StrCat("the others have no room for the ", FormatBytes(ledger.sums(shard).bytes), " of ", name, " below ",
                  percent, " % of their disks");
  };
  std::optional<ShardIndex> least_safe;  // of the shards that must stay
  for (const ShardIndex shard : order) {
    if (staying <= std::max<int64_t>(wish.keep, 1)) break;
    if (least_safe && worth_of(*least_safe).replicas < worth_of(shard).replicas) {
      StrAppend(&why, ", and ", snapshot.shards[shard].name, " has more replicas than ",
                snapshot.shards[*least_safe].name);
      break;
    }
    if (std::string reason = why_it_stays(shard); !reason.empty()) {
      why = std::move(reason);
      if (!least_safe) least_safe = shard;
      continue;
    }
    chosen.push_back(shard);
    --staying;
    room -= room_of(shard);
    leaving += ledger.sums(shard).bytes;
    for (int zone = 0; zone < ledger.zones(); ++zone)
      left_in_zone[static_cast<size_t>(zone)] -= ledger.Takes(shard) && ledger.InZone(shard, zone) ? 1 : 0;
  }
  if (chosen.empty()) return FailedPrecondition("no shard can go: ", why);
  if (wish.keep > 0 && staying > wish.keep) return FailedPrecondition(staying, " shards must stay: ", why);
  std::ranges::sort(chosen);
  return chosen;
}

}  // namespace terrane::balancer
