// Predicts what a spread does to the CPU time of a collection's requests, and chooses its key. Pure.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include "cluster/workload/recent_queries.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::workload {

// What a sample of the documents shows about a field.
struct FieldValues {
  double commonest = 0;  // the share of the documents that have its most frequent value
  bool has_arrays = false;
};

struct SpreadKey {
  std::string field;  // by whose hash it spreads; empty: by ranges of `_id`
  FieldValues values{};
};

struct SpreadCircumstances {
  int shards = 1;          // that the spread would have
  int present_shards = 1;  // that have had the collection while the queries were counted
  bool ids_ascend = true;  // so one shard of a spread by ranges takes all inserts
};

// Each machine runs one shard, and an equal part of the proxies.
struct SpreadPrediction {
  std::string field;  // as in SpreadKey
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
                                              const SpreadCircumstances& circumstances, const SpreadKey& key = {});

// Gives the values of a field of the collection. nullopt: they are not known yet.
using ValuesOfField = std::function<std::optional<FieldValues>(const std::string&)>;

// The prediction for the best key. A key that costs more to build must be clearly better. It asks only for the values of
// fields that could win, and gives nullopt if those are not known.
std::optional<SpreadPrediction> PredictBestSpread(const v1::Collection& collection,
                                                  std::span<const RecentQuery> queries,
                                                  const SpreadCircumstances& circumstances,
                                                  const ValuesOfField& values_of);

// "ranges of _id", or "the hash of user"
std::string DescribeKey(const std::string& field);
// In sentences.
std::string Describe(const SpreadPrediction& prediction);

}  // namespace terrane::workload
