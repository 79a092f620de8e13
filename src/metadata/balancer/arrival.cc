#include "metadata/balancer/arrival.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

#include "metadata/balancer/goals.h"

namespace terrane::balancer {
namespace {

std::string_view DatabaseOfName(std::string_view name) {
  return name.substr(0, name.find('.'));
}

// Imagines that the collections have arrived.
class Arrivals {
 public:
  Arrivals(Snapshot snapshot, const Policy& policy) : snapshot_(std::move(snapshot)), policy_(policy) {
    const Ledger ledger(snapshot_, policy_);
    pool_ = ledger.Pool(Ledger::kNoZone);
    for (ShardIndex shard = 0; shard < snapshot_.shards.size(); ++shard) bytes_.push_back(ledger.sums(shard).bytes);
    for (const Chunk& chunk : snapshot_.chunks) {
      const Collection& collection = snapshot_.collections[chunk.collection];
      if (collection.unsharded) homes_.try_emplace(std::string(DatabaseOfName(collection.name)), chunk.shard);
    }
  }

  ArrivalPlan Plan(std::span<const Arriving> arriving) {
    ArrivalPlan plan{.places = std::vector<ArrivalPlan::Place>(arriving.size())};
    if (!pool_.empty()) {
      for (const Arriving& one : arriving) {
        if (one.sharded) AddSharded(one);
      }
      ChooseHomes(arriving);
      std::map<ChunkIndex, size_t> places;
      for (size_t i = 0; i < arriving.size(); ++i) {
        if (arriving[i].sharded) continue;
        places[static_cast<ChunkIndex>(snapshot_.chunks.size())] = i;
        plan.places[i].shards = {AddUnsharded(arriving[i])};
      }
      for (const Step& step : Spreads()) {
        if (places.contains(step.chunk)) Spread(step, &plan.places[places[step.chunk]]);
      }
    }
    for (const Shard& shard : snapshot_.shards) plan.used_bytes.push_back(shard.used_bytes);
    return plan;
  }

 private:
  void AddChunk(ShardIndex shard, int64_t bytes) {
    snapshot_.chunks.push_back(
        {.collection = static_cast<uint32_t>(snapshot_.collections.size() - 1), .shard = shard, .bytes = bytes});
    snapshot_.shards[shard].used_bytes += bytes;
  }

  void AddSharded(const Arriving& one) {
    snapshot_.collections.push_back({.name = one.name});
    for (const ShardIndex shard : pool_) {
      AddChunk(shard, one.bytes / std::ssize(pool_));
      bytes_[shard] += one.bytes / std::ssize(pool_);
    }
  }

  ShardIndex AddUnsharded(const Arriving& one) {
    const ShardIndex home = homes_.find(DatabaseOfName(one.name))->second;
    snapshot_.collections.push_back(
        {.name = one.name, .unsharded = true, .stays_whole = one.stays_whole ? "it must" : ""});
    AddChunk(home, one.bytes);
    return home;
  }

  // Below the warning mark. It may be negative.
  int64_t RoomOn(ShardIndex index) const {
    const Shard& shard = snapshot_.shards[index];
    return shard.disk_bytes == 0 ? INT64_MAX / 2
                                 : shard.disk_bytes / 100 * policy_.disk_warn_percent - shard.used_bytes;
  }

  // The largest database first, each to the emptiest shard that has room for it.
  void ChooseHomes(std::span<const Arriving> arriving) {
    std::map<std::string_view, int64_t> sizes;
    for (const Arriving& one : arriving) {
      if (!one.sharded) sizes[DatabaseOfName(one.name)] += one.bytes;
    }
    std::vector<std::pair<std::string_view, int64_t>> databases(sizes.begin(), sizes.end());
    std::ranges::stable_sort(databases, std::greater(), [](const auto& database) { return database.second; });
    std::vector<int64_t> promised(bytes_.size());
    for (const auto& [name, bytes] : databases) {
      const auto rank = [&](ShardIndex shard) {
        return std::pair(std::max<int64_t>(bytes + promised[shard] - RoomOn(shard), 0),
                         bytes_[shard] + promised[shard]);
      };
      // Empty databases count a little, so that they too take turns.
      promised[homes_.try_emplace(std::string(name), *std::ranges::min_element(pool_, {}, rank)).first->second] +=
          bytes + 1;
    }
  }

  std::vector<Step> Spreads() {
    // The chunks that are moving or resting must not hide their databases.
    for (Chunk& chunk : snapshot_.chunks) {
      chunk.busy = chunk.resting = false;
      chunk.shard = chunk.moving_to == kNoShard || snapshot_.collections[chunk.collection].unsharded ? chunk.shard
                                                                                                     : chunk.moving_to;
      chunk.moving_to = kNoShard;
    }
    Ledger ledger(snapshot_, policy_);
    SpreadLargeDatabases(ledger);
    SpreadCrowdedDatabases(ledger);
    return ledger.Finish().steps;
  }

  // Over the shards that have room for an equal part, or over all if there are no two of those.
  void Spread(const Step& step, ArrivalPlan::Place* place) {
    const Chunk& chunk = snapshot_.chunks[step.chunk];
    snapshot_.shards[chunk.shard].used_bytes -= chunk.bytes;
    std::vector<ShardIndex> shards = pool_;
    std::ranges::stable_sort(shards, std::greater(), [this](ShardIndex shard) { return RoomOn(shard); });
    while (shards.size() > 1 && RoomOn(shards.back()) < chunk.bytes / std::ssize(shards)) shards.pop_back();
    if (shards.size() < 2) shards = pool_;
    std::ranges::sort(shards);
    for (const ShardIndex shard : shards) snapshot_.shards[shard].used_bytes += chunk.bytes / std::ssize(shards);
    *place = {std::move(shards), step.need};
  }

  Snapshot snapshot_;
  const Policy& policy_;
  std::vector<ShardIndex> pool_;
  std::vector<int64_t> bytes_;  // by shard, without the unsharded collections that arrive
  std::map<std::string, ShardIndex, std::less<>> homes_;
};

}  // namespace

ArrivalPlan PlanArrival(Snapshot snapshot, const Policy& policy, std::span<const Arriving> arriving) {
  return Arrivals(std::move(snapshot), policy).Plan(arriving);
}

}  // namespace terrane::balancer
