// Trigonometric and hyperbolic functions. They compute with doubles, also for decimals.
#include <cmath>
#include <limits>
#include <numbers>

#include "document/expression/expression_decimal.h"
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

// The numbers for which a function has a result.
struct AngleDomain {
  double least;
  double greatest;
  std::string_view text;
};
using DoubleLimits = std::numeric_limits<double>;
constexpr AngleDomain kAllNumbers{-DoubleLimits::infinity(), DoubleLimits::infinity(), ""};
constexpr AngleDomain kFiniteNumbers{DoubleLimits::lowest(), DoubleLimits::max(), "a finite number"};
constexpr AngleDomain kUpToOne{-1, 1, "a number from -1 to 1"};
constexpr AngleDomain kFromOne{1, DoubleLimits::infinity(), "a number of at least 1"};

// `function` gets the first operand. NaN gives NaN.
template <typename Function>
Result OfAngle(const Call& call, const AngleDomain& domain, Function function) {
  bool is_decimal = false;
  for (const Operand& value : call.operands()) {
    if (IsNullish(value)) return Call::Null();
    if (!value->IsNumber()) return call.Needs("a number", value);
    is_decimal = is_decimal || value->type() == Type::kDecimal128;
  }
  const double x = ToDouble(*call[0]);
  if (x < domain.least || x > domain.greatest) return call.Flawed(Flaw::kValue, {}, "needs ", domain.text);
  const double result = function(x);
  return is_decimal ? call.Decimal(ToDecimal(Value::Double(result))) : call.Double(result);
}

}  // namespace

Result Acos(const Call& call) {
  return OfAngle(call, kUpToOne, [](double x) { return std::acos(x); });
}
Result Acosh(const Call& call) {
  return OfAngle(call, kFromOne, [](double x) { return std::acosh(x); });
}
Result Asin(const Call& call) {
  return OfAngle(call, kUpToOne, [](double x) { return std::asin(x); });
}
Result Asinh(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return std::asinh(x); });
}
Result Atan(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return std::atan(x); });
}
Result Atanh(const Call& call) {
  return OfAngle(call, kUpToOne, [](double x) { return std::atanh(x); });
}
Result Cos(const Call& call) {
  return OfAngle(call, kFiniteNumbers, [](double x) { return std::cos(x); });
}
Result Cosh(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return std::cosh(x); });
}
Result Sin(const Call& call) {
  return OfAngle(call, kFiniteNumbers, [](double x) { return std::sin(x); });
}
Result Sinh(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return std::sinh(x); });
}
Result Tan(const Call& call) {
  return OfAngle(call, kFiniteNumbers, [](double x) { return std::tan(x); });
}
Result Tanh(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return std::tanh(x); });
}
Result Atan2(const Call& call) {
  return OfAngle(call, kAllNumbers, [&call](double y) { return std::atan2(y, ToDouble(*call[1])); });
}
Result DegreesToRadians(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return x * (std::numbers::pi / 180); });
}
Result RadiansToDegrees(const Call& call) {
  return OfAngle(call, kAllNumbers, [](double x) { return x * (180 / std::numbers::pi); });
}

}  // namespace terrane::document::expression
