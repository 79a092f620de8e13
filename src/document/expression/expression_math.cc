// Functions of one number: $abs $ceil $floor $round $trunc $sqrt $pow $exp $ln $log $log10.
#include <cmath>
#include <limits>

#include "document/expression/expression_decimal.h"
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

constexpr int64_t kLeastPlace = -20;
constexpr int64_t kGreatestPlace = 100;

// nullopt: all operands are numbers. Otherwise the result: null or an error.
std::optional<Result> UnlessAllNumbers(const Call& call) {
  for (const Operand& value : call.operands()) {
    if (IsNullish(value)) return Call::Null();
    if (!value->IsNumber()) return call.Needs("a number", value);
  }
  return std::nullopt;
}

Result RoundNumber(const Call& call, int place, Rounding rounding) {
  const ValueView value = *call[0];
  if (value.type() == Type::kDecimal128) return call.Decimal(RoundTo(value.AsDecimal128(), place, rounding));
  if (value.type() == Type::kDouble) {
    const double number = value.AsDouble();
    if (!std::isfinite(number)) return value;
    if (place == 0) {
      switch (rounding) {
        case Rounding::kHalfEven:
          return call.Double(std::nearbyint(number));
        case Rounding::kDown:
          return call.Double(std::trunc(number));
        case Rounding::kFloor:
          return call.Double(std::floor(number));
        case Rounding::kCeiling:
          return call.Double(std::ceil(number));
      }
    }
    return call.Double(ToDouble(RoundTo(ExactDecimal(number), place, rounding)));
  }
  if (place >= 0) return value;
  const std::optional<int64_t> whole = ToWhole(RoundTo(ToDecimal(value), place, rounding));
  if (!whole) return call.Wrong("gives a number that does not fit into a long");
  return value.type() == Type::kInt64 ? call.Int64(*whole) : call.IntOrLong(*whole);
}

Result RoundAtPlace(const Call& call, Rounding rounding) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  const std::optional<int64_t> place = call.size() > 1 ? call[1]->ToInt64() : 0;
  if (!place || *place < kLeastPlace || *place > kGreatestPlace) {
    return call.Flawed(FlawOfNumber(call[1]), call[1], "needs a whole number from ", kLeastPlace, " to ",
                       kGreatestPlace, " as the place");
  }
  return RoundNumber(call, static_cast<int>(*place), rounding);
}

Result RoundToWhole(const Call& call, Rounding rounding) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  return RoundNumber(call, 0, rounding);
}

// NaN counts as positive, and gives NaN.
bool IsPositive(ValueView number) {
  return !(ToDouble(number) <= 0) ||
         (number.type() == Type::kDecimal128 && !IsZero(number.AsDecimal128()) && !IsNegative(number.AsDecimal128()));
}

Decimal128 Ln(ValueView number) {
  return NaturalLogarithm(ToDecimal(number));
}

// nullopt: it does not fit.
std::optional<int64_t> WholePower(int64_t base, int64_t exponent) {
  int64_t product = 1;
  for (;;) {
    if (exponent % 2 == 1 && __builtin_mul_overflow(product, base, &product)) return std::nullopt;
    exponent /= 2;
    if (exponent == 0) return product;
    if (__builtin_mul_overflow(base, base, &base)) return std::nullopt;
  }
}

}  // namespace

Result Abs(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  const ValueView value = *call[0];
  if (value.type() == Type::kDouble) return call.Double(std::fabs(value.AsDouble()));
  if (value.type() == Type::kDecimal128) {
    const Decimal128 number = value.AsDecimal128();
    return call.Decimal(number.high >> 63 != 0 ? Negate(number) : number);
  }
  const int64_t number = value.AsInt64();
  if (number == std::numeric_limits<int64_t>::min())
    return call.Flawed(Flaw::kValue, {}, "has no result for the smallest long");
  return value.type() == Type::kInt64 ? call.Int64(std::abs(number)) : call.IntOrLong(std::abs(number));
}

Result Ceil(const Call& call) {
  return RoundToWhole(call, Rounding::kCeiling);
}
Result Floor(const Call& call) {
  return RoundToWhole(call, Rounding::kFloor);
}
Result Round(const Call& call) {
  return RoundAtPlace(call, Rounding::kHalfEven);
}
Result Trunc(const Call& call) {
  return RoundAtPlace(call, Rounding::kDown);
}

Result Sqrt(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  if (ToDouble(*call[0]) < 0) return call.Flawed(Flaw::kValue, {}, "needs a number that is not negative");
  if (call[0]->type() == Type::kDecimal128) return call.Decimal(SquareRoot(call[0]->AsDecimal128()));
  return call.Double(std::sqrt(ToDouble(*call[0])));
}

Result Exp(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  if (call[0]->type() == Type::kDecimal128) return call.Decimal(Exponential(call[0]->AsDecimal128()));
  return call.Double(std::exp(ToDouble(*call[0])));
}

Result NaturalLog(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  if (!IsPositive(*call[0])) return call.Flawed(Flaw::kValue, call[0], "needs a positive number");
  if (call[0]->type() == Type::kDecimal128) return call.Decimal(Ln(*call[0]));
  return call.Double(std::log(ToDouble(*call[0])));
}

Result Log10(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  if (!IsPositive(*call[0])) return call.Flawed(Flaw::kValue, call[0], "needs a positive number");
  if (call[0]->type() == Type::kDecimal128) return call.Decimal(CommonLogarithm(call[0]->AsDecimal128()));
  return call.Double(std::log10(ToDouble(*call[0])));
}

Result Log(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  if (!IsPositive(*call[0])) return call.Flawed(Flaw::kValue, call[0], "needs a positive number");
  if (!IsPositive(*call[1]) || Equal(*call[1], Value::Int32(1)))
    return call.Flawed(Flaw::kValue, call[1], "needs a positive base other than 1");
  if (call[0]->type() == Type::kDecimal128 || call[1]->type() == Type::kDecimal128) {
    return call.Decimal(Divide(Ln(*call[0]), Ln(*call[1])));
  }
  return call.Double(std::log(ToDouble(*call[0])) / std::log(ToDouble(*call[1])));
}

Result Pow(const Call& call) {
  if (std::optional<Result> other = UnlessAllNumbers(call)) return *std::move(other);
  const ValueView base = *call[0];
  const ValueView exponent = *call[1];
  if (Equal(base, Value::Int32(0)) && ToDouble(exponent) < 0)
    return call.Flawed(Flaw::kValue, {}, "cannot raise 0 to a negative power");
  if (base.type() == Type::kDecimal128 || exponent.type() == Type::kDecimal128) {
    return call.Decimal(WithAllDigits(Power(ToDecimal(base), ToDecimal(exponent))));
  }
  if (base.type() != Type::kDouble && exponent.type() != Type::kDouble) {
    // Of the negative powers, only those of 1 and -1 are whole numbers.
    const bool one = base.AsInt64() == 1 || base.AsInt64() == -1;
    const int64_t times = one ? exponent.AsInt64() & 1 : exponent.AsInt64();
    const std::optional<int64_t> power = times < 0 ? std::nullopt : WholePower(base.AsInt64(), times);
    const bool is_long = base.type() == Type::kInt64 || exponent.type() == Type::kInt64;
    if (power) return is_long ? call.Int64(*power) : call.IntOrLong(*power);
  }
  return call.Double(std::pow(ToDouble(base), ToDouble(exponent)));
}

}  // namespace terrane::document::expression
