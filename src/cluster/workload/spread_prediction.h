// Predicts what a spread by ranges of `_id` does to the CPU time of a collection's requests. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "cluster/workload/recent_queries.h"

namespace terrane::workload {

struct SpreadCircumstances {
  int shards = 1;          // that the spread would have
  int present_shards = 1;  // that have had the collection while the queries were counted
  bool ids_ascend = true;  // so one shard takes all inserts
};

// Each machine runs one shard, and an equal part of the proxies.
struct SpreadPrediction {
  int shards = 1;
  double calls = 0;
  // The shard's CPU time without the spread, divided by that of the busiest shard with it. The additional work of its
  // machine's proxies counts as that shard's.
  double relief = 1;
  double cost = 1;  // the CPU time of all processes with the spread, divided by that without it
  // How many times as many requests the machines serve as one machine does.
  double gain = 1;
  double gain_without = 1;
};

// nullopt: there are too few requests, or only one shard.
std::optional<SpreadPrediction> PredictSpread(const v1::Collection& collection, std::span<const RecentQuery> queries,
                                              const SpreadCircumstances& circumstances);
// In sentences.
std::string Describe(const SpreadPrediction& prediction);

}  // namespace terrane::workload
