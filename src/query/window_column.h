// Internal: the values of one output field of $setWindowFields for the documents of one partition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"
#include "query/sliding_accumulator.h"
#include "query/sorter.h"
#include "query/stage.h"
#include "query/window_function.h"

namespace terrane::query {

class WindowColumn {
 public:
  // `rows` have the documents of the partition in their order, with their sort keys. `sort_path` is the first field of
  // sortBy. All arguments must outlive this object.
  WindowColumn(const WindowFunction& function, const std::vector<Sorter::Entry>& rows, std::string_view sort_path,
               RunState* state);

  // The value for a row. To be called for each row, in their order.
  absl::StatusOr<document::Value> At(size_t row);

 private:
  absl::Status EvaluateInputs();
  absl::Status MoveWindow(size_t row);
  // Moves `place` to the first row whose position is not below that of `row` with the offset, or is above it.
  absl::Status Seek(size_t row, const Offset& offset, bool above, size_t* place);
  absl::StatusOr<document::ValueView> PositionOf(size_t row, bool is_date) const;
  // Position and input of a row as numbers.
  struct Point {
    double x = 0;
    double y = 0;
  };
  absl::StatusOr<Point> PointOf(size_t row, bool is_date) const;
  bool HasInput(size_t row) const;

  absl::Status Feed(size_t row, AccumulatorState* state, int64_t* bytes) const;
  absl::StatusOr<document::Value> Accumulate();
  absl::StatusOr<document::Value> Derivative() const;
  absl::StatusOr<document::Value> Integral();
  absl::StatusOr<document::Value> Interpolate(size_t row);
  document::Value Rank(size_t row);
  document::Value MovingAverage(size_t row);

  const WindowFunction& function_;
  const std::vector<Sorter::Entry>& rows_;
  const std::string_view sort_path_;
  RunState& state_;
  HeldMemory held_;
  std::vector<std::optional<document::Value>> inputs_;  // of each row; nullopt: missing
  // The window of the row at hand.
  size_t begin_ = 0;
  size_t end_ = 0;
  SlidingAccumulator sliding_;
  int64_t rank_ = 0;
  std::optional<double> average_;
  std::optional<size_t> last_with_input_;
};

}  // namespace terrane::query
