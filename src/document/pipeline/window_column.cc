#include "document/pipeline/window_column.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "common/base/status.h"
#include "document/expression/expression_decimal.h"

namespace terrane::query {
namespace {

using document::Type;
using document::Value;
using document::ValueView;
using ColumnKind = WindowFunction::Kind;

double CoordinateOf(ValueView value) {
  return value.type() == Type::kDate ? static_cast<double>(value.AsDateMs()) : document::expression::ToDouble(value);
}

// The row so many after another one, but within the partition or at its end.
size_t RowWithin(const Partition& partition, size_t row, int64_t distance) {
  return static_cast<size_t>(std::clamp(static_cast<int64_t>(row) + distance, static_cast<int64_t>(partition.begin),
                                        static_cast<int64_t>(partition.end)));
}

bool HasArrived(const Partition& partition, size_t row, int64_t distance) {
  return partition.is_complete || RowWithin(partition, row, distance) < partition.end;
}

}  // namespace

WindowColumn::WindowColumn(const WindowFunction& function, size_t column, WindowRows* rows, RunState* state)
    : function_(function),
      column_(column),
      rows_(*rows),
      state_(*state),
      slides_(function.window.first || function.window.low),
      sliding_(function.accumulator, function.n, slides_, std::bind_front(&WindowColumn::Feed, this), state) {}

void WindowColumn::BeginPartition(size_t begin) {
  sliding_.Restart(function_.kind == ColumnKind::kIntegral ? begin + 1 : begin);
  begin_ = end_ = begin;
  first_point_.reset();
  rank_ = 0;
  average_.reset();
  last_input_ = Value();
  last_with_input_.reset();
}

absl::StatusOr<bool> WindowColumn::Prepare(size_t row, const Partition& partition) {
  if (function_.kind < ColumnKind::kDocumentNumber) return MoveWindow(row, partition);
  if (function_.kind == ColumnKind::kLinearFill) return FindNextInput(row, partition);
  return function_.kind != ColumnKind::kShift || HasArrived(partition, row, function_.n);
}

absl::StatusOr<Value> WindowColumn::At(size_t row, const Partition& partition) {
  switch (function_.kind) {
    case ColumnKind::kAccumulator:
      return Accumulate();
    case ColumnKind::kDerivative:
      return Derivative();
    case ColumnKind::kIntegral:
      return Integral();
    case ColumnKind::kShift:
      return Shift(row, partition);
    case ColumnKind::kExpMovingAvg:
      return MovingAverage(row);
    case ColumnKind::kLocf:
      return LastInput(row);
    case ColumnKind::kLinearFill:
      return Interpolate(row, partition);
    default:
      return Rank(row, partition);
  }
}

size_t WindowColumn::FirstNeeded(size_t row) const {
  if (function_.kind == ColumnKind::kShift)
    return row - std::min(row, static_cast<size_t>(std::max<int64_t>(-function_.n, 0)));
  if (function_.kind >= ColumnKind::kDocumentNumber) return last_with_input_.value_or(row);
  // A window that only grows has taken in its rows. An integral and a derivative read the last one again.
  return std::min(row, slides_ || begin_ == end_ ? begin_ : end_ - 1);
}

absl::StatusOr<bool> WindowColumn::MoveWindow(size_t row, const Partition& partition) {
  const Window& window = function_.window;
  if (window.high) {
    TERRANE_RETURN_IF_ERROR(Seek(row, *window.high, true, partition.end, &end_));
    if (end_ == partition.end && !partition.is_complete) return false;
  } else if (window.last ? HasArrived(partition, row, *window.last) : partition.is_complete) {
    end_ = window.last ? RowWithin(partition, row, *window.last + 1) : partition.end;
  } else {
    return false;
  }
  if (window.first) begin_ = RowWithin(partition, row, *window.first);
  if (window.low) TERRANE_RETURN_IF_ERROR(Seek(row, *window.low, false, end_, &begin_));
  return true;
}

absl::Status WindowColumn::Seek(size_t row, const Offset& offset, bool above, size_t end, size_t* place) {
  TERRANE_ASSIGN_OR_RETURN(const ValueView own, PositionOf(row, function_.window.of_dates));
  TERRANE_ASSIGN_OR_RETURN(const Value bound, offset.AddTo(own, &state_.evaluation));
  for (; *place < end; ++*place) {
    TERRANE_ASSIGN_OR_RETURN(const ValueView position, PositionOf(*place, function_.window.of_dates));
    if (Compare(position, bound) >= (above ? 1 : 0)) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> WindowColumn::FindNextInput(size_t row, const Partition& partition) {
  if (!last_with_input_) return true;
  for (end_ = std::max(end_, row); end_ < partition.end; ++end_) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<Value> input, GivenInput(end_));
    if (input) return true;
  }
  return partition.is_complete;
}

absl::StatusOr<ValueView> WindowColumn::PositionOf(size_t row, bool is_date) const {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> position, rows_.Position(row));
  TERRANE_RETURN_IF_ERROR(CheckPosition("the field of sortBy", position, is_date));
  return *position;
}

absl::StatusOr<WindowColumn::Point> WindowColumn::PointOf(size_t row, bool is_date) const {
  TERRANE_ASSIGN_OR_RETURN(const ValueView position, PositionOf(row, is_date));
  const double x = CoordinateOf(position);
  TERRANE_ASSIGN_OR_RETURN(const std::optional<Value> cell, rows_.Input(row, column_));
  const ValueView input = cell ? cell->view() : ValueView();
  if (!input.IsNumber() && (input.type() != Type::kDate || function_.kind != ColumnKind::kDerivative))
    return InvalidArgument(function_.name, " needs numbers, not a value of type ", TypeName(input.type()));
  return Point{.x = x, .y = CoordinateOf(input)};
}

WindowRows::Cell WindowColumn::GivenInput(size_t row) const {
  WindowRows::Cell cell = rows_.Input(row, column_);
  if (!cell.ok()) return cell;
  std::optional<Value>& input = *cell;
  if (input && (input->type() == Type::kNull || input->type() == Type::kUndefined)) input.reset();
  return cell;
}

// For an integral, the value of a row is the area between it and the row before.
absl::StatusOr<SlidingAccumulator::Input> WindowColumn::Feed(size_t row) const {
  SlidingAccumulator::Input input;
  if (function_.kind == ColumnKind::kIntegral) {
    TERRANE_ASSIGN_OR_RETURN(const Point a, PointOf(row - 1, function_.unit_ms != 0));
    TERRANE_ASSIGN_OR_RETURN(const Point b, PointOf(row, function_.unit_ms != 0));
    input.value = Value::Double((b.x - a.x) * (a.y + b.y) / 2);
    return input;
  }
  TERRANE_ASSIGN_OR_RETURN(input.value, rows_.Input(row, column_));
  if (function_.accumulator.order) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> ranked, rows_.Ranked(row, column_));
    input.document = Value(ranked.value_or(ValueView()));
  }
  return input;
}

absl::StatusOr<Value> WindowColumn::Accumulate() {
  TERRANE_ASSIGN_OR_RETURN(Value value, sliding_.Over(begin_, end_));
  // As in MongoDB, a window whose beginning moves has no deviation while it has a number that is not finite.
  const bool is_nan = value.type() == Type::kDouble && std::isnan(value.view().AsDouble());
  return slides_ && is_nan && function_.name.starts_with("$stdDev") ? Value() : std::move(value);
}

absl::StatusOr<Value> WindowColumn::Derivative() {
  if (begin_ == end_) return Value();
  if (slides_ || !first_point_) {
    TERRANE_ASSIGN_OR_RETURN(first_point_, PointOf(begin_, function_.unit_ms != 0));
  }
  TERRANE_ASSIGN_OR_RETURN(const Point last, PointOf(end_ - 1, function_.unit_ms != 0));
  const double run = (last.x - first_point_->x) / static_cast<double>(std::max<int64_t>(function_.unit_ms, 1));
  return run == 0 ? Value() : Value::Double((last.y - first_point_->y) / run);
}

absl::StatusOr<Value> WindowColumn::Integral() {
  if (begin_ == end_) return Value();
  TERRANE_ASSIGN_OR_RETURN(const Value sum, sliding_.Over(begin_ + 1, end_));
  return Value::Double(document::expression::ToDouble(sum) /
                       static_cast<double>(std::max<int64_t>(function_.unit_ms, 1)));
}

absl::StatusOr<Value> WindowColumn::Shift(size_t row, const Partition& partition) const {
  const auto other = static_cast<size_t>(static_cast<int64_t>(row) + function_.n);
  if (other < partition.begin || other >= partition.end) return function_.otherwise;
  TERRANE_ASSIGN_OR_RETURN(std::optional<Value> input, rows_.Input(other, column_));
  return std::move(input).value_or(function_.otherwise);
}

absl::StatusOr<Value> WindowColumn::LastInput(size_t row) {
  TERRANE_ASSIGN_OR_RETURN(std::optional<Value> input, GivenInput(row));
  if (input) last_input_ = *std::move(input);
  return last_input_;
}

absl::StatusOr<Value> WindowColumn::Interpolate(size_t row, const Partition& partition) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> cell, rows_.Position(row));
  const std::optional<Value> position(cell);
  if (!position || (!position->view().IsNumber() && position->type() != Type::kDate))
    return InvalidArgument("$linearFill needs numbers or dates in the field of sortBy");
  TERRANE_ASSIGN_OR_RETURN(const bool is_tied, rows_.IsTied(row));
  if (row > partition.begin && is_tied)
    return InvalidArgument("$linearFill needs another value of the field of sortBy in each document of a partition");
  const bool is_date = position->type() == Type::kDate;
  TERRANE_ASSIGN_OR_RETURN(std::optional<Value> input, GivenInput(row));
  if (input) {
    TERRANE_RETURN_IF_ERROR(PointOf(row, is_date).status());
    last_with_input_ = row;
    return *std::move(input);
  }
  if (!last_with_input_ || end_ == partition.end) return Value();
  TERRANE_ASSIGN_OR_RETURN(const Point a, PointOf(*last_with_input_, is_date));
  TERRANE_ASSIGN_OR_RETURN(const Point b, PointOf(end_, is_date));
  return Value::Double(a.y + (b.y - a.y) / (b.x - a.x) * (CoordinateOf(*position) - a.x));
}

absl::StatusOr<Value> WindowColumn::Rank(size_t row, const Partition& partition) {
  TERRANE_ASSIGN_OR_RETURN(const bool is_tied, rows_.IsTied(row));
  if (row == partition.begin || function_.kind == ColumnKind::kDocumentNumber || !is_tied)
    rank_ = function_.kind == ColumnKind::kDenseRank ? rank_ + 1 : static_cast<int64_t>(row - partition.begin) + 1;
  return rank_ <= INT32_MAX ? Value::Int32(static_cast<int32_t>(rank_)) : Value::Int64(rank_);
}

absl::StatusOr<Value> WindowColumn::MovingAverage(size_t row) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<Value> cell, rows_.Input(row, column_));
  if (cell && cell->view().IsNumber()) {
    const double input = document::expression::ToDouble(*cell);
    average_ = average_ ? input * function_.alpha + *average_ * (1 - function_.alpha) : input;
  }
  return average_ ? Value::Double(*average_) : Value();
}

}  // namespace terrane::query
