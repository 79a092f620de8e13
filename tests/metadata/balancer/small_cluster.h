// A snapshot that a test writes down chunk by chunk.
#pragma once

#include <string>
#include <vector>

#include "common/base/strings.h"
#include "metadata/balancer/planner.h"

namespace terrane::balancer {

struct SmallCluster {
  // Shards s1, s2 and so on, with disks of 10 GB.
  explicit SmallCluster(int shards) {
    for (int i = 1; i <= shards; ++i)
      snapshot.shards.push_back({.name = StrCat("s", i), .disk_bytes = 10'000 * kMegabyte});
    AddCollection("shop.orders");
  }

  Collection& AddCollection(const std::string& name) {
    return snapshot.collections.emplace_back(Collection{.name = name});
  }
  // The next chunk of the latest collection. Their keys begin with "", "b", "c" and so on. Shards count from 1.
  Chunk& Add(ShardIndex shard, int64_t megabytes, float load = 0) {
    const auto collection = static_cast<uint32_t>(snapshot.collections.size() - 1);
    const bool is_first = snapshot.chunks.empty() || snapshot.chunks.back().collection != collection;
    const std::string before = is_first ? "" : snapshot.chunks.back().min;
    snapshot.shards[shard - 1].used_bytes += megabytes * kMegabyte;
    return snapshot.chunks.emplace_back(
        Chunk{.min = is_first ? "" : std::string(1, before.empty() ? 'b' : static_cast<char>(before[0] + 1)),
              .collection = collection,
              .copy = static_cast<uint32_t>(snapshot.chunks.size() + 1),
              .shard = shard - 1,
              .bytes = megabytes * kMegabyte,
              .load = load});
  }
  void AddMany(int count, ShardIndex shard, int64_t megabytes, float load = 0) {
    for (int i = 0; i < count; ++i) Add(shard, megabytes, load);
  }
  Chunk& AddUnsharded(const std::string& name, ShardIndex shard, int64_t megabytes) {
    AddCollection(name).unsharded = true;
    return Add(shard, megabytes);
  }
  Plan MakePlan(Scope scope = Scope::kEverything) const { return balancer::MakePlan(snapshot, policy, scope); }

  Snapshot snapshot;
  Policy policy;
};

// "0 to s2", "1 split", "2 merge", "3 spread", "4 back to s1"
inline std::vector<std::string> StepsOf(const SmallCluster& cluster, Scope scope = Scope::kEverything) {
  std::vector<std::string> steps;
  for (const Step& step : cluster.MakePlan(scope).steps) {
    steps.push_back(StrCat(step.chunk, step.kind == Step::Kind::kMove       ? StrCat(" to s", step.target + 1)
                                       : step.kind == Step::Kind::kSplit    ? " split"
                                       : step.kind == Step::Kind::kMerge    ? " merge"
                                       : step.kind == Step::Kind::kUnspread ? StrCat(" back to s", step.target + 1)
                                                                            : " spread"));
  }
  return steps;
}

}  // namespace terrane::balancer
