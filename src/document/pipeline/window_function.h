// Internal: an output field of $setWindowFields, as written in a pipeline.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/pipeline/accumulator.h"
#include "document/pipeline/offset.h"
#include "document/sort_order.h"
#include "document/value.h"

namespace terrane::query {

// The documents of a partition that count for one of them. An end without a value is unbounded. Both ends are inside.
struct Window {
  bool is_range = false;
  // Unless is_range: so many documents later.
  std::optional<int64_t> first;
  std::optional<int64_t> last;
  // If is_range: so far from the value of the sort field.
  std::optional<Offset> low;
  std::optional<Offset> high;
  bool of_dates = false;
};

struct WindowFunction {
  enum class Kind {
    kAccumulator,
    kDerivative,
    kIntegral,
    // These have no window.
    kDocumentNumber,
    kRank,
    kDenseRank,
    kShift,
    kExpMovingAvg,
    kLocf,
    kLinearFill,
  };

  // `spec` is such as {$sum: "$total", window: {documents: [-1, 0]}}. kInvalidArgument does not name the field.
  static absl::StatusOr<WindowFunction> Parse(std::string_view path, document::ValueView spec,
                                              const document::SortOrder& order);

  std::string path;
  std::string name;  // "$sum"
  Kind kind = Kind::kAccumulator;
  std::optional<document::Expression> input;
  Window window;
  Accumulator accumulator;    // for kAccumulator; a $sum for kIntegral
  int64_t n = 1;              // of the accumulator; for kShift the distance
  document::Value otherwise;  // of kShift
  double alpha = 0;           // of kExpMovingAvg
  int64_t unit_ms = 0;        // of kDerivative and kIntegral; 0: the sort field has numbers
};

}  // namespace terrane::query
