// Internal: a distance between numbers or dates, as the step of $densify and the ranges of windows name it.
#pragma once

#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/value.h"

namespace terrane::query {

// kInvalidArgument unless the value is a date or, without `is_date`, a number. `what` names it.
absl::Status CheckPosition(std::string_view what, std::optional<document::ValueView> value, bool is_date);

class Offset {
 public:
  // With a unit, such as "day", it is for dates. `what` names the amount in errors.
  static absl::StatusOr<Offset> Parse(std::string_view what, document::ValueView amount,
                                      std::optional<std::string_view> unit);

  // `position` must have passed CheckPosition. Calls evaluation->Begin.
  absl::StatusOr<document::Value> AddTo(document::ValueView position, document::Evaluation* evaluation) const;

 private:
  document::Expression sum_;  // of the field "v" and the offset
};

}  // namespace terrane::query
