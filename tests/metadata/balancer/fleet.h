// A model of a large cluster for the real planner. Chunks have sizes and loads, but no documents. In each round the model
// carries out as many steps of a new plan as the shards have time for. Seeded.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "metadata/balancer/planner.h"

namespace terrane::balancer {

class Fleet {
 public:
  struct Options {
    int shards = 2000;
    int chunks = 1'000'000;
    uint64_t seed = 1;
    int moves_in_a_round = 100;  // for each shard
  };
  // What it took until the planner had nothing left to do.
  struct Outcome {
    int rounds = 0;
    int64_t moves = 0;
    int64_t moved_bytes = 0;
    int64_t moved_twice = 0;  // chunks
    int64_t splits = 0;
    int64_t merges = 0;
    int64_t merged_bytes = 0;  // that merges have copied; not among the moves
    double longest_plan_seconds = 0;
    bool settled = false;
  };
  // The largest and the smallest value of the shards in use, as parts of their mean.
  struct Spread {
    double most_bytes = 0;
    double least_bytes = 0;
    double most_load = 0;
  };

  explicit Fleet(const Options& options);

  void AddShards(int count);
  void DrainShards(int count);
  // They die with their data, and are removed. Their chunks begin again, empty, on the others.
  void LoseShards(int count);
  // The hot spots go to other chunks. Each gets three times the usual requests of a shard.
  void MoveHotSpots(int count);

  // No chunk rests, so that the planner's own rules must prevent a second move.
  Outcome Settle(int most_rounds = 60);
  // The least that must move until all shards in use have the same bytes.
  int64_t LeastBytesToMove() const;
  Spread Measure() const;
  int ShardsInUse() const;
  const Snapshot& snapshot() const { return snapshot_; }
  const Policy& policy() const { return policy_; }
  // After each round so far.
  const std::vector<Spread>& course() const { return course_; }

 private:
  bool InUse(ShardIndex shard) const { return snapshot_.shards[shard].answers && !snapshot_.shards[shard].draining; }
  ShardIndex AnyShard();
  std::vector<ShardSums> Sums() const;
  void Carry(const Plan& plan, std::vector<uint8_t>* moves, Outcome* outcome);

  const Options options_;
  Random random_;
  Policy policy_;
  Snapshot snapshot_;
  uint32_t next_copy_ = 1;
  std::vector<Spread> course_;
};

}  // namespace terrane::balancer
