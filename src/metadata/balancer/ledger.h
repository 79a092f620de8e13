// The cluster as it will be after the running moves and the steps so far. Private to src/metadata/balancer.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "metadata/balancer/planner.h"

namespace terrane::balancer {

// What moves together: one chunk, or the unsharded collections of a database, which the first of them stands for.
struct Unit {
  ChunkIndex chunk = 0;
  int64_t bytes = 0;
  double load = 0;
  bool pinned = false;
  bool resting = false;
  bool off = false;
};

// The units that one copy stores, in key order. When all leave, their shard drops whole files. When only some leave, it must
// also rewrite the copy's indexes.
struct UnitsOfCopy {
  std::vector<const Unit*> units;
  Unit sum;  // with the first chunk
};
// In the order of the copies' ids.
std::vector<UnitsOfCopy> GroupByCopy(const Snapshot& snapshot, std::vector<const Unit*> units);

class Ledger {
 public:
  static constexpr int kNoZone = -1;

  // Both must outlive this object.
  Ledger(const Snapshot& snapshot, const Policy& policy);

  const Snapshot& snapshot() const { return snapshot_; }
  const Policy& policy() const { return policy_; }
  const Plan& plan() const { return plan_; }
  const ShardSums& sums(ShardIndex shard) const { return plan_.after[shard]; }
  // Whether the shard may get chunks.
  bool Takes(ShardIndex shard) const {
    const Shard& it = snapshot_.shards[shard];
    return it.answers && !it.draining && !it.incomplete;
  }
  // The shards that take chunks of this zone.
  const std::vector<ShardIndex>& Pool(int zone) const { return pools_[static_cast<size_t>(zone - kNoZone)]; }
  // The same, the emptiest first.
  using ByBytes = std::set<std::pair<int64_t, ShardIndex>>;
  const ByBytes& by_bytes(int zone = kNoZone) const { return by_bytes_[static_cast<size_t>(zone - kNoZone)]; }
  int zones() const { return static_cast<int>(pools_.size()) - 1; }
  int ZoneNumber(ChunkIndex chunk) const { return zone_of_chunk_[chunk]; }
  bool InZone(ShardIndex shard, int zone) const;
  Band BytesBand(std::span<const ShardIndex> pool) const;
  Band LoadBand(std::span<const ShardIndex> pool) const;

  // Null: the collection does not have the goal kShares.
  const Shares* SharesOf(uint32_t collection) const;
  // What each shard will have of all collections with that goal.
  const ShardSums& mean_shares() const { return mean_shares_; }
  // The shard's bytes, as if that goal were reached. So other chunks do not fill a gap that those collections will close.
  int64_t SettledBytes(ShardIndex shard) const { return sums(shard).bytes - shared_bytes_[shard] + mean_shares_.bytes; }

  double PercentOfDisk(ShardIndex shard) const;
  // Whether the shard's disk stays within this percentage with so many more bytes.
  bool HasRoom(ShardIndex shard, int64_t bytes, int64_t percent) const;
  // The most bytes for which that holds. 0 for an unknown disk.
  int64_t Room(ShardIndex shard, int64_t percent) const;
  // Above this percentage of its disk, a shard gives chunks away.
  int64_t full_percent() const {
    return policy_.moves_at_warning ? policy_.disk_warn_percent : policy_.disk_limit_percent;
  }
  // Optional moves stay below this one, so that the next write does not undo them.
  int64_t comfortable_percent() const { return full_percent() * 94 / 100; }

  // The units on a shard that are not busy. Some may have a step by now.
  const std::vector<Unit>& UnitsOn(ShardIndex shard) const { return units_[shard]; }
  // The same for one collection that is not unsharded.
  std::span<const Unit> UnitsOn(ShardIndex shard, uint32_t collection) const;
  std::vector<ChunkIndex> ChunksOf(const Unit& unit) const;
  // The unsharded collections of each database that has them on several shards, or is moving.
  const std::vector<std::vector<ChunkIndex>>& scattered() const { return scattered_; }
  // Whether a step may name the chunk.
  bool IsFree(ChunkIndex chunk) const { return !taken_[chunk]; }
  bool IsDivisible(ChunkIndex chunk) const;
  // Of the shard's chunks that are being split, or are busy otherwise and stay.
  double SplittingLoad(ShardIndex shard) const { return splitting_load_[shard]; }

  // Adds the step. A move of a unit gets a step for each of its chunks.
  void Add(const Step& step);
  void Add(const Obstacle& obstacle) { plan_.obstacles.push_back(obstacle); }
  // No further step moves the unit.
  void Keep(const Unit& unit) { taken_[unit.chunk] = true; }
  Plan Finish() { return std::move(plan_); }

 private:
  void NumberZones();
  void FindUnits();
  // Gives the goal kShares to the collection that begins with this chunk, if it is large enough.
  void AddShares(ChunkIndex first);
  bool CountsForMean(ShardIndex shard) const;
  void Shift(const Chunk& chunk, ShardIndex to);

  const Snapshot& snapshot_;
  const Policy& policy_;
  Plan plan_;
  std::vector<bool> taken_;
  std::vector<double> splitting_load_;
  std::vector<int64_t> shared_bytes_;  // by shard: the sum of Plan::shares
  ShardSums mean_shares_;
  std::vector<int> zone_of_chunk_;
  std::vector<std::vector<ShardIndex>> pools_;  // sorted; the first is that of chunks without a zone
  std::vector<std::string> zone_names_;
  std::vector<ByBytes> by_bytes_;  // like pools_
  std::vector<std::vector<size_t>> pools_of_shard_;
  std::vector<std::vector<Unit>> units_;                     // by shard; in the order of the chunks, then the databases
  std::map<ChunkIndex, std::vector<ChunkIndex>> followers_;  // of the units of databases
  std::vector<std::vector<ChunkIndex>> scattered_;
};

}  // namespace terrane::balancer
