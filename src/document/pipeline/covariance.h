// Internal: what $covariancePop and $covarianceSamp gather. They compute with doubles until they meet a decimal.
#pragma once

#include <cstdint>
#include <string_view>

#include "document/value.h"

namespace terrane::query {

class GatheredCovariance {
 public:
  // Ignores all but arrays of two numbers.
  void Add(document::ValueView pair);
  // Null if there are too few pairs.
  document::Value Result(bool of_sample) const;

  // An object for MergeState, which returns false for any other.
  document::Value State() const;
  bool MergeState(std::string_view state);

 private:
  void Merge(int64_t count, document::ValueView mean_x, document::ValueView mean_y);

  int64_t count_ = 0;  // of the finite pairs, like the means
  document::Value mean_x_ = document::Value::Int32(0);
  document::Value mean_y_ = mean_x_;
  document::Value products_ = mean_x_;  // the sum of the products of the distances to the means
};

}  // namespace terrane::query
