// Asks the shards how the values of a field are distributed, and remembers that for a while. Query shapes have no values, so
// without this the balancer would take a field like `state` for a good key.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "cluster/workload/spread_prediction.h"
#include "common/base/clock.h"

namespace terrane::metadata {

class Node;

// Not thread-safe.
class FieldSamples {
 public:
  // Forgets old samples, and lets this survey spend a moment on new ones. `rest`: as in balancer::Policy.
  void BeginSurvey(MonotonicTime now, std::chrono::nanoseconds rest);
  // May block for a second. nullopt: a shard has not answered, or the survey has no time left.
  std::optional<workload::FieldValues> ValuesOf(Node& node, uint32_t collection, const std::string& field);

 private:
  struct Sample {
    workload::FieldValues values;
    MonotonicTime taken{};
  };
  std::map<std::pair<uint32_t, std::string>, Sample> samples_;
  MonotonicTime deadline_{};
};

}  // namespace terrane::metadata
