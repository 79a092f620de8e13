// Gathers what the shards say about their searches, for a statement that is explained.
#pragma once

#include <string>
#include <vector>

#include "common/base/mutex.h"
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
  Mutex mutex_;
  v1::ExplainResponse all_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::proxy
