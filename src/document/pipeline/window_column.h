// Internal: the values of one output field of $setWindowFields, while the rows of its partitions arrive.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "document/pipeline/sliding_accumulator.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/window_function.h"
#include "document/pipeline/window_rows.h"
#include "document/value.h"

namespace terrane::query {

// The rows of a partition that have arrived.
struct Partition {
  size_t begin = 0;
  size_t end = 0;
  bool is_complete = false;
};

class WindowColumn {
 public:
  // `column` is that of the function in `rows`. All arguments must outlive this object.
  WindowColumn(const WindowFunction& function, size_t column, WindowRows* rows, RunState* state);

  // To be called before the other functions, for each partition.
  void BeginPartition(size_t begin);
  // For each row in their order: call Prepare until it returns true, and then At. False: it needs later rows.
  absl::StatusOr<bool> Prepare(size_t row, const Partition& partition);
  absl::StatusOr<document::Value> At(size_t row, const Partition& partition);
  // After At: no row before this one is read again.
  size_t FirstNeeded(size_t row) const;

 private:
  absl::StatusOr<bool> MoveWindow(size_t row, const Partition& partition);
  // Moves `place` to the first row whose position is not below that of `row` with the offset, or is above it. It stops at
  // `end`.
  absl::Status Seek(size_t row, const Offset& offset, bool above, size_t end, size_t* place);
  absl::StatusOr<bool> FindNextInput(size_t row, const Partition& partition);
  // Valid until the rows are read again.
  absl::StatusOr<document::ValueView> PositionOf(size_t row, bool is_date) const;
  // Position and input of a row as numbers.
  struct Point {
    double x = 0;
    double y = 0;
  };
  absl::StatusOr<Point> PointOf(size_t row, bool is_date) const;
  // nullopt also for null.
  WindowRows::Cell GivenInput(size_t row) const;

  absl::StatusOr<SlidingAccumulator::Input> Feed(size_t row) const;
  absl::StatusOr<document::Value> Accumulate();
  absl::StatusOr<document::Value> Derivative();
  absl::StatusOr<document::Value> Integral();
  absl::StatusOr<document::Value> Shift(size_t row, const Partition& partition) const;
  absl::StatusOr<document::Value> LastInput(size_t row);
  absl::StatusOr<document::Value> Interpolate(size_t row, const Partition& partition);
  absl::StatusOr<document::Value> Rank(size_t row, const Partition& partition);
  absl::StatusOr<document::Value> MovingAverage(size_t row);

  const WindowFunction& function_;
  const size_t column_;
  WindowRows& rows_;
  RunState& state_;
  const bool slides_;  // the beginning of the window moves
  SlidingAccumulator sliding_;
  // The window of the row at hand. For $linearFill it ends at the next row with an input.
  size_t begin_ = 0;
  size_t end_ = 0;
  // What each kind of function remembers of its partition.
  std::optional<Point> first_point_;
  int64_t rank_ = 0;
  std::optional<double> average_;
  document::Value last_input_;
  std::optional<size_t> last_with_input_;
};

}  // namespace terrane::query
