// Internal: the series of round numbers for the boundaries of $bucketAuto. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::query {

class Granularity {
 public:
  // By a name such as "R10", "E24", "1-2-5" or "POWERSOF2".
  static absl::StatusOr<Granularity> Named(std::string_view name);
  // Only numbers that are not negative can be rounded.
  static absl::Status Check(document::ValueView value);

  // The nearest number of the series that is greater, or less. Zero and infinity stay as they are.
  document::Value Above(document::ValueView number) const { return Beyond(number, 1); }
  document::Value Below(document::ValueView number) const { return Beyond(number, -1); }

 private:
  document::Value Beyond(document::ValueView number, int direction) const;
  // The series begins at 1 with the index 0, and continues in both directions.
  document::Value At(int index, bool as_decimal) const;

  std::vector<int> hundredths_;  // the numbers from 1 to below 10; empty: the powers of two
};

}  // namespace terrane::query
