// Gathers what the shards say about their searches, for a statement that is explained.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Thread-safe.
class PlanCollector {
 public:
  // `declined`: the shard could not give an order, so none of its plans was used.
  void Add(const v1::ShardPlans& plans, bool declined = false);
  void SetMergeStages(const std::vector<std::string>& names);
  v1::ExplainResponse Take();

 private:
  std::mutex mutex_;
  v1::ExplainResponse all_;
};

}  // namespace terrane::proxy
