#include "query/window_column.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "common/status.h"
#include "document/expression/expression_decimal.h"

namespace terrane::query {

using document::Type;
using document::Value;
using document::ValueView;

WindowColumn::WindowColumn(const WindowFunction& function, const std::vector<Sorter::Entry>& rows,
                           std::string_view sort_path, RunState* state)
    : function_(function),
      rows_(rows),
      sort_path_(sort_path),
      state_(*state),
      held_(state),
      sliding_(function.accumulator, function.n, std::bind_front(&WindowColumn::Feed, this), state) {}

absl::StatusOr<Value> WindowColumn::At(size_t row) {
  using Kind = WindowFunction::Kind;
  if (row == 0) TERRANE_RETURN_IF_ERROR(EvaluateInputs());
  if (function_.kind < Kind::kDocumentNumber) TERRANE_RETURN_IF_ERROR(MoveWindow(row));
  if (HasInput(row)) last_with_input_ = row;
  switch (function_.kind) {
    case Kind::kAccumulator:
      return Accumulate();
    case Kind::kDerivative:
      return Derivative();
    case Kind::kIntegral:
      return Integral();
    case Kind::kShift: {
      const auto other = static_cast<size_t>(static_cast<int64_t>(row) + function_.n);
      return other < rows_.size() ? inputs_[other].value_or(function_.otherwise) : function_.otherwise;
    }
    case Kind::kExpMovingAvg:
      return MovingAverage(row);
    case Kind::kLocf:
      return last_with_input_ ? *inputs_[*last_with_input_] : Value();
    case Kind::kLinearFill:
      return Interpolate(row);
    default:
      return Rank(row);
  }
}

absl::Status WindowColumn::EvaluateInputs() {
  if (!function_.input) return absl::OkStatus();
  inputs_.reserve(rows_.size());
  for (const Sorter::Entry& row : rows_) {
    state_.evaluation.Begin(row.value);
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> input, function_.input->Evaluate(&state_.evaluation));
    inputs_.push_back(input ? std::optional(Value(*input)) : std::nullopt);
    held_.Add(static_cast<int64_t>(sizeof(inputs_.back()) + (input ? input->bytes().size() : 0)));
    TERRANE_RETURN_IF_ERROR(state_.CheckMemory(function_.name));
    TERRANE_RETURN_IF_ERROR(state_.Continue());
  }
  return absl::OkStatus();
}

bool WindowColumn::HasInput(size_t row) const {
  return !inputs_.empty() && inputs_[row] && inputs_[row]->type() != Type::kNull &&
         inputs_[row]->type() != Type::kUndefined;
}

absl::Status WindowColumn::MoveWindow(size_t row) {
  const Window& window = function_.window;
  const auto place = [&](int64_t distance) {
    return static_cast<size_t>(std::clamp<int64_t>(static_cast<int64_t>(row) + distance, 0, std::ssize(rows_)));
  };
  if (window.first) begin_ = place(*window.first);
  if (window.low) TERRANE_RETURN_IF_ERROR(Seek(row, *window.low, false, &begin_));
  if (!window.high) end_ = window.last ? place(*window.last + 1) : rows_.size();
  if (window.high) TERRANE_RETURN_IF_ERROR(Seek(row, *window.high, true, &end_));
  end_ = std::max(begin_, end_);
  return absl::OkStatus();
}

absl::Status WindowColumn::Seek(size_t row, const Offset& offset, bool above, size_t* place) {
  TERRANE_ASSIGN_OR_RETURN(const ValueView own, PositionOf(row, function_.window.of_dates));
  TERRANE_ASSIGN_OR_RETURN(const Value bound, offset.AddTo(own, &state_.evaluation));
  for (; *place < rows_.size(); ++*place) {
    TERRANE_ASSIGN_OR_RETURN(const ValueView position, PositionOf(*place, function_.window.of_dates));
    if (Compare(position, bound) >= (above ? 1 : 0)) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<ValueView> WindowColumn::PositionOf(size_t row, bool is_date) const {
  const std::optional<ValueView> position = document::FindField(rows_[row].value, sort_path_);
  TERRANE_RETURN_IF_ERROR(CheckPosition("the field of sortBy", position, is_date));
  return *position;
}

absl::StatusOr<WindowColumn::Point> WindowColumn::PointOf(size_t row, bool is_date) const {
  const auto number = [](ValueView value) {
    return value.type() == Type::kDate ? static_cast<double>(value.AsDateMs()) : document::expression::ToDouble(value);
  };
  TERRANE_ASSIGN_OR_RETURN(const ValueView position, PositionOf(row, is_date));
  const ValueView input = inputs_[row] ? inputs_[row]->view() : ValueView();
  if (!input.IsNumber() && (input.type() != Type::kDate || function_.kind != WindowFunction::Kind::kDerivative))
    return InvalidArgument(function_.name, " needs numbers, not a value of type ", TypeName(input.type()));
  return Point{.x = number(position), .y = number(input)};
}

// For an integral, the value of a row is the area between it and the row before.
absl::Status WindowColumn::Feed(size_t row, AccumulatorState* state, int64_t* bytes) const {
  if (function_.kind == WindowFunction::Kind::kAccumulator) {
    const auto input = inputs_.empty() || !inputs_[row] ? std::nullopt : std::optional(inputs_[row]->view());
    return state->Add(function_.accumulator, input, rows_[row].value, state_.collation(), bytes);
  }
  TERRANE_ASSIGN_OR_RETURN(const Point a, PointOf(row == 0 ? 0 : row - 1, function_.unit_ms != 0));
  TERRANE_ASSIGN_OR_RETURN(const Point b, PointOf(row, function_.unit_ms != 0));
  const Value area = Value::Double((b.x - a.x) * (a.y + b.y) / 2);
  return state->Add(function_.accumulator, area.view(), "", state_.collation(), bytes);
}

absl::StatusOr<Value> WindowColumn::Accumulate() {
  TERRANE_ASSIGN_OR_RETURN(Value value, sliding_.Over(begin_, end_));
  // As in MongoDB, a window whose beginning moves has no deviation while it has a number that is not finite.
  const bool slides = function_.window.first || function_.window.low;
  const bool is_nan = value.type() == Type::kDouble && std::isnan(value.view().AsDouble());
  return slides && is_nan && function_.name.starts_with("$stdDev") ? Value() : std::move(value);
}

absl::StatusOr<Value> WindowColumn::Derivative() const {
  if (begin_ == end_) return Value();
  TERRANE_ASSIGN_OR_RETURN(const Point a, PointOf(begin_, function_.unit_ms != 0));
  TERRANE_ASSIGN_OR_RETURN(const Point b, PointOf(end_ - 1, function_.unit_ms != 0));
  const double run = (b.x - a.x) / static_cast<double>(std::max<int64_t>(function_.unit_ms, 1));
  return run == 0 ? Value() : Value::Double((b.y - a.y) / run);
}

absl::StatusOr<Value> WindowColumn::Integral() {
  if (begin_ == end_) return Value();
  TERRANE_ASSIGN_OR_RETURN(const Value sum, sliding_.Over(begin_ + 1, end_));
  return Value::Double(document::expression::ToDouble(sum) /
                       static_cast<double>(std::max<int64_t>(function_.unit_ms, 1)));
}

absl::StatusOr<Value> WindowColumn::Interpolate(size_t row) {
  const std::optional<ValueView> position = document::FindField(rows_[row].value, sort_path_);
  if (!position || (!position->IsNumber() && position->type() != Type::kDate))
    return InvalidArgument("$linearFill needs numbers or dates in the field of sortBy");
  if (row > 0 && rows_[row].key == rows_[row - 1].key)
    return InvalidArgument("$linearFill needs another value of the field of sortBy in each document of a partition");
  const bool is_date = position->type() == Type::kDate;
  if (HasInput(row)) {
    TERRANE_RETURN_IF_ERROR(PointOf(row, is_date).status());
    return *inputs_[row];
  }
  // The window ends at the next row that has an input.
  end_ = std::max(end_, row);
  while (end_ < rows_.size() && !HasInput(end_)) ++end_;
  if (!last_with_input_ || end_ == rows_.size()) return Value();
  TERRANE_ASSIGN_OR_RETURN(const Point a, PointOf(*last_with_input_, is_date));
  TERRANE_ASSIGN_OR_RETURN(const Point b, PointOf(end_, is_date));
  const double x = is_date ? static_cast<double>(position->AsDateMs()) : document::expression::ToDouble(*position);
  return Value::Double(a.y + (b.y - a.y) / (b.x - a.x) * (x - a.x));
}

Value WindowColumn::Rank(size_t row) {
  using Kind = WindowFunction::Kind;
  if (row == 0 || function_.kind == Kind::kDocumentNumber || rows_[row].key != rows_[row - 1].key)
    rank_ = function_.kind == Kind::kDenseRank ? rank_ + 1 : static_cast<int64_t>(row) + 1;
  return Value::Int32(static_cast<int32_t>(rank_));  // the partition is in memory
}

Value WindowColumn::MovingAverage(size_t row) {
  if (inputs_[row] && inputs_[row]->view().IsNumber()) {
    const double input = document::expression::ToDouble(*inputs_[row]);
    average_ = average_ ? input * function_.alpha + *average_ * (1 - function_.alpha) : input;
  }
  return average_ ? Value::Double(*average_) : Value();
}

}  // namespace terrane::query
