#include "document/pipeline/window_function.h"

#include <algorithm>
#include <utility>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"
#include "document/pipeline/options.h"

namespace terrane::query {
namespace {

using document::Expression;
using document::Field;
using document::Fields;
using document::FindDirect;
using document::Type;
using document::Value;
using document::ValueView;
using WindowKind = WindowFunction::Kind;

constexpr std::pair<std::string_view, WindowKind> kWindowOperators[] = {
    {"$denseRank", WindowKind::kDenseRank},
    {"$derivative", WindowKind::kDerivative},
    {"$documentNumber", WindowKind::kDocumentNumber},
    {"$expMovingAvg", WindowKind::kExpMovingAvg},
    {"$integral", WindowKind::kIntegral},
    {"$linearFill", WindowKind::kLinearFill},
    {"$locf", WindowKind::kLocf},
    {"$rank", WindowKind::kRank},
    {"$shift", WindowKind::kShift}};

constexpr std::pair<std::string_view, int64_t> kFixedUnits[] = {{"millisecond", 1},  {"second", 1'000},
                                                                {"minute", 60'000},  {"hour", 3'600'000},
                                                                {"day", 86'400'000}, {"week", 604'800'000}};

// No partition has more documents, and sums of such numbers do not overflow.
int64_t WithinPartition(int64_t distance) {
  constexpr int64_t kFar = int64_t{1} << 40;
  return std::clamp(distance, -kFar, kFar);
}

// nullopt: unbounded.
absl::StatusOr<std::optional<Value>> ParseWindowEnd(ValueView end) {
  if (Equal(end, Value::String("unbounded"))) return std::optional<Value>();
  if (Equal(end, Value::String("current"))) return std::optional(Value::Int32(0));
  if (end.IsNumber()) return std::optional(Value(end));
  return InvalidArgument("an end must be \"unbounded\", \"current\" or a number");
}

absl::Status SetWindowEnd(const std::optional<Value>& end, std::optional<std::string_view> unit, bool is_range,
                          std::optional<int64_t>* distance, std::optional<Offset>* offset) {
  if (!end) return absl::OkStatus();
  if (is_range) {
    TERRANE_ASSIGN_OR_RETURN(*offset, Offset::Parse("an end", *end, unit));
    return absl::OkStatus();
  }
  const std::optional<int64_t> whole = end->view().ToInt64();
  if (!whole) return InvalidArgument("an end of documents must be a whole number");
  *distance = WithinPartition(*whole);
  return absl::OkStatus();
}

absl::StatusOr<Window> ParseWindow(ValueView operand) {
  Options options(operand, {"documents?", "range?", "unit?"});
  const std::optional<std::string_view> documents = options.Array("documents");
  const std::optional<std::string_view> range = options.Array("range");
  const std::optional<std::string_view> unit = options.Text("unit");
  TERRANE_RETURN_IF_ERROR(options.status());
  if (documents && range) return InvalidArgument("needs documents or range, not both");
  if (unit && !range) return InvalidArgument("has a unit, which needs range");
  Window window;
  if (!documents && !range) return window;
  window.is_range = range.has_value();
  window.of_dates = unit.has_value();
  const std::string_view ends = range ? *range : *documents;
  if (!FindDirect(ends, "0") || !FindDirect(ends, "1") || FindDirect(ends, "2"))
    return InvalidArgument("needs an array of two ends");
  TERRANE_ASSIGN_OR_RETURN(const std::optional<Value> low, ParseWindowEnd(*FindDirect(ends, "0")));
  TERRANE_ASSIGN_OR_RETURN(const std::optional<Value> high, ParseWindowEnd(*FindDirect(ends, "1")));
  if (low && high && Compare(*low, *high) > 0) return InvalidArgument("the first end must not be after the second");
  TERRANE_RETURN_IF_ERROR(SetWindowEnd(low, unit, window.is_range, &window.first, &window.low));
  TERRANE_RETURN_IF_ERROR(SetWindowEnd(high, unit, window.is_range, &window.last, &window.high));
  return window;
}

absl::Status ParseShift(ValueView operand, WindowFunction* function) {
  const Options options(operand, {"output", "by", "default?"});
  TERRANE_RETURN_IF_ERROR(options.status());
  TERRANE_ASSIGN_OR_RETURN(function->input, Expression::Parse(*options.Any("output")));
  const std::optional<int64_t> by = options.Any("by")->ToInt64();
  if (!by) return InvalidArgument("by must be a whole number");
  function->n = WithinPartition(*by);
  TERRANE_ASSIGN_OR_RETURN(const Expression otherwise, Expression::Parse(options.Any("default").value_or(ValueView())));
  if (!otherwise.is_constant()) return InvalidArgument("default must be constant");
  function->otherwise = Value(otherwise.constant().value_or(ValueView()));
  return absl::OkStatus();
}

absl::Status ParseMovingAverage(ValueView operand, WindowFunction* function) {
  const Options options(operand, {"input", "N?", "alpha?"});
  TERRANE_RETURN_IF_ERROR(options.status());
  TERRANE_ASSIGN_OR_RETURN(function->input, Expression::Parse(*options.Any("input")));
  const std::optional<ValueView> n = options.Any("N");
  const std::optional<ValueView> alpha = options.Any("alpha");
  if (n.has_value() == alpha.has_value()) return InvalidArgument("needs either N or alpha");
  if (n) {
    if (n->ToInt64().value_or(0) < 1) return InvalidArgument("N must be a whole number of at least 1");
    function->alpha = 2 / (static_cast<double>(*n->ToInt64()) + 1);
    return absl::OkStatus();
  }
  function->alpha = alpha->IsNumber() ? document::expression::ToDouble(*alpha) : 0;
  if (function->alpha > 0 && function->alpha < 1) return absl::OkStatus();
  return InvalidArgument("alpha must be a number between 0 and 1");
}

// For $derivative and $integral.
absl::Status ParseInputAndUnit(ValueView operand, WindowFunction* function) {
  Options options(operand, {"input", "unit?"});
  const std::optional<std::string_view> unit = options.Text("unit");
  TERRANE_RETURN_IF_ERROR(options.status());
  TERRANE_ASSIGN_OR_RETURN(function->input, Expression::Parse(*options.Any("input")));
  for (const auto& [name, ms] : kFixedUnits) {
    if (name == unit) function->unit_ms = ms;
  }
  return unit && function->unit_ms == 0 ? InvalidArgument("needs a unit from millisecond to week") : absl::OkStatus();
}

absl::Status ParseWindowOperand(ValueView operand, WindowFunction* function) {
  switch (function->kind) {
    case WindowKind::kDerivative:
    case WindowKind::kIntegral:
      return ParseInputAndUnit(operand, function);
    case WindowKind::kShift:
      return ParseShift(operand, function);
    case WindowKind::kExpMovingAvg:
      return ParseMovingAverage(operand, function);
    case WindowKind::kLocf:
    case WindowKind::kLinearFill: {
      TERRANE_ASSIGN_OR_RETURN(function->input, Expression::Parse(operand));
      return absl::OkStatus();
    }
    default:
      return Options(operand, {}).status();
  }
}

absl::Status ParseWindowOperator(const Field& op, WindowFunction* function) {
  function->name = op.name;
  for (const auto& [name, kind] : kWindowOperators) {
    if (name != op.name) continue;
    function->kind = kind;
    return Annotate(ParseWindowOperand(op.value, function), name);
  }
  if (op.name == "$covariancePop" || op.name == "$covarianceSamp") {
    using enum Accumulator::Operator;
    function->accumulator.op = op.name == "$covariancePop" ? kCovariancePop : kCovarianceSamp;
    TERRANE_ASSIGN_OR_RETURN(function->input, Expression::Parse(op.value));
    return absl::OkStatus();
  }
  const std::string spec = document::Builder().AppendElement(op.element).Finish();
  TERRANE_ASSIGN_OR_RETURN(function->accumulator, Accumulator::Parse(function->path, ValueView(Type::kDocument, spec)));
  TERRANE_ASSIGN_OR_RETURN(function->n, ConstantCount(function->accumulator));
  function->input = function->accumulator.input;
  return absl::OkStatus();
}

absl::Status CheckSortBy(const WindowFunction& function, const document::SortOrder& order) {
  const Window& window = function.window;
  const WindowKind kind = function.kind;
  if (window.is_range && (order.parts().size() != 1 || order.parts().front().descending))
    return InvalidArgument("a window with a range needs sortBy with one ascending field");
  const bool measures =
      kind == WindowKind::kDerivative || kind == WindowKind::kIntegral || kind == WindowKind::kLinearFill;
  if (measures && order.parts().size() != 1) return InvalidArgument(function.name, " needs sortBy with one field");
  if (!order.parts().empty()) return absl::OkStatus();
  if (window.first || window.last) return InvalidArgument("a window with a bound needs sortBy");
  if (kind == WindowKind::kAccumulator || kind == WindowKind::kLocf) return absl::OkStatus();
  return InvalidArgument(function.name, " needs sortBy");
}

}  // namespace

absl::StatusOr<WindowFunction> WindowFunction::Parse(std::string_view path, ValueView spec,
                                                     const document::SortOrder& order) {
  if (spec.type() != Type::kDocument) return NeedsObject(spec);
  WindowFunction function;
  function.path = path;
  bool has_window = false;
  for (const Field& field : Fields(spec.AsDocument())) {
    if (field.name == "window" && !std::exchange(has_window, true)) {
      absl::StatusOr<Window> window = ParseWindow(field.value);
      if (!window.ok()) return WithKind(Annotate(window.status(), "window"), ErrorKind::kBadSyntax);
      function.window = *std::move(window);
    } else if (function.name.empty() && field.name.starts_with('$')) {
      TERRANE_RETURN_IF_ERROR(ParseWindowOperator(field, &function));
    } else {
      return InvalidArgument("needs one operator and at most one window, but also has '", field.name, "'");
    }
  }
  if (function.name.empty()) return InvalidArgument("needs an operator such as {\"$sum\": 1}");
  if (has_window && function.kind >= Kind::kDocumentNumber) return InvalidArgument(function.name, " takes no window");
  if (!has_window && function.kind == Kind::kDerivative) return InvalidArgument(function.name, " needs a window");
  TERRANE_RETURN_IF_ERROR(CheckSortBy(function, order));
  return function;
}

}  // namespace terrane::query
