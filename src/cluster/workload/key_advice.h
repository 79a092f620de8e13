// Judges a shard key by a sample of the documents and by the queries of applications. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "document/shard_key.h"
#include "terrane/v1/metadata_state.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

using QueryList = google::protobuf::RepeatedPtrField<v1::QueryStatistics>;

// Shares are from 0 to 1.
struct KeyJudgement {
  struct Value {
    std::string json;
    double share = 0;
  };

  int64_t values = 0;           // different ones in the sample
  bool has_all_values = false;  // probably, because none is there only once
  std::vector<Value> frequent;  // the first few, if they stand out. No chunk can divide one
  double missing = 0;           // of the documents lack a field of the key
  double refused = 0;           // have an array there, or something else that a key cannot hold
  // Of the newest documents, by `_id`, lie in one tenth of the order of the keys. 0: `_id` does not tell their age.
  double newest_together = 0;

  int64_t calls = 0;  // without inserts, which always reach one shard
  double one_shard = 0;
  double few_shards = 0;                           // they name some values of the key, or a range
  std::vector<const v1::QueryStatistics*> to_all;  // the most frequent ones

  std::vector<std::string> unique_indexes;  // that lack the key, and so forbid it
};

// The documents of `sample` need only `_id` and the fields of the key. The result points into `queries`.
KeyJudgement JudgeKey(const document::ShardKeyPattern& key, const v1::Collection& collection,
                      const std::vector<std::string>& sample, const QueryList& queries);

// What the requests of an unsharded collection will cost more when it is spread, in sentences. `field`: as in reach.h.
std::vector<std::string> CostsOfSpreading(const v1::Collection& collection, const QueryList& queries,
                                          std::string_view field);

// The fields that most calls compare with one value, the most frequent first.
std::vector<std::string> MostComparedFields(const QueryList& queries, size_t most);

}  // namespace terrane::workload
