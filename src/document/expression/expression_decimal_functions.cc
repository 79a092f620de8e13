// Roots, powers and logarithms of decimals. The compiler's library has none.
#include <cmath>
#include <cstdlib>

#include "document/expression/expression_decimal.h"
#include "document/number.h"

namespace terrane::document::expression {
namespace {

Decimal128 Number(std::string_view text) {
  return DecimalFromString(text).value_or(Decimal128{});
}

Decimal128 Whole(int64_t value) {
  return ToDecimal(Value::Int64(value));
}

Decimal128 Minus(Decimal128 a, Decimal128 b) {
  return Add(a, Negate(b));
}

// Takes zeros after the point away: 2.000 becomes 2.
Decimal128 Shortened(Decimal128 value) {
  DecimalParts parts = TakeApart(value);
  if (parts.kind != DecimalParts::Kind::kFinite || parts.coefficient == 0) return value;
  for (; parts.exponent < 0 && parts.coefficient % 10 == 0; ++parts.exponent) parts.coefficient /= 10;
  return PutTogether(parts);
}

// The same number, with the exponent that is nearest to the wanted one.
Decimal128 WithExponent(Decimal128 value, int wanted) {
  constexpr Uint128 kFullCoefficient = Uint128{1'000'000'000'000'000'000} * 1'000'000'000'000'000;  // 34 digits
  DecimalParts parts = TakeApart(value);
  if (parts.kind != DecimalParts::Kind::kFinite) return value;
  if (parts.coefficient == 0) parts.exponent = wanted;
  for (; parts.exponent < wanted && parts.coefficient % 10 == 0; ++parts.exponent) parts.coefficient /= 10;
  for (; parts.exponent > wanted && parts.coefficient < kFullCoefficient; --parts.exponent) parts.coefficient *= 10;
  return PutTogether(parts);
}

// value = number * 10^exponent with a number from 1 to 10, and for an even exponent to 100.
struct Scaled {
  Decimal128 number;
  int exponent;
};
Scaled Scale(Decimal128 value, bool even) {
  DecimalParts parts = TakeApart(value);
  int exponent = parts.exponent;
  for (Uint128 rest = parts.coefficient; rest >= 10; rest /= 10) ++exponent;
  if (even && exponent % 2 != 0) --exponent;
  parts.exponent -= exponent;
  return {.number = PutTogether(parts), .exponent = exponent};
}

// Corrects the last digit of a square root from 1 to 10.
Decimal128 NearestRoot(Decimal128 square, Decimal128 estimate) {
  if (!IsFinite(estimate)) return estimate;  // the square is negative
  DecimalParts root = TakeApart(WithAllDigits(estimate)), wanted = TakeApart(square);
  constexpr int kLastDigit = -33;  // the estimate may be 10, or just below 1
  for (; root.exponent > kLastDigit; --root.exponent) root.coefficient *= 10;
  for (; root.exponent < kLastDigit; ++root.exponent) root.coefficient /= 10;
  // Both squares overflow, but their difference is small, and so it comes out right.
  for (; wanted.exponent > 2 * root.exponent; --wanted.exponent) wanted.coefficient *= 10;
  const auto rest = [&] { return static_cast<__int128>(wanted.coefficient - root.coefficient * root.coefficient); };
  while (rest() > static_cast<__int128>(root.coefficient)) ++root.coefficient;
  while (rest() <= -static_cast<__int128>(root.coefficient)) --root.coefficient;
  return PutTogether(root);
}

// n * ln 10. The first part has 30 digits, so that its product is exact.
struct TimesLn10 {
  Decimal128 high;
  Decimal128 low;
};
TimesLn10 Ln10Times(int64_t n) {
  static const Decimal128 high = Number("2.30258509299404568401799145468");
  static const Decimal128 low = Number("4.364207601101488628772976033327901E-30");
  return {.high = Multiply(high, Whole(n)), .low = Multiply(low, Whole(n))};
}

// For a value from 0.9 to 1.1. The result is small, so it must not be the difference of larger numbers.
Decimal128 LogarithmNearOne(Decimal128 value) {
  // ln value = 2 * (z + z^3 / 3 + z^5 / 5 + ...)
  const Decimal128 z = Divide(Minus(value, Whole(1)), Add(value, Whole(1)));
  const Decimal128 square = Multiply(z, z);
  constexpr int kLastPower = 29;
  Decimal128 sum = Whole(0);
  for (int power = kLastPower; power > 0; power -= 2) sum = Add(Divide(Whole(2), Whole(power)), Multiply(square, sum));
  return Multiply(z, sum);
}

}  // namespace

Decimal128 SquareRoot(Decimal128 value) {
  const int half_exponent = TakeApart(value).exponent >> 1;  // rounds down, as IEEE 754 asks
  if (!IsFinite(value) || IsZero(value)) return WithExponent(value, half_exponent);
  const Scaled scaled = Scale(value, /*even=*/true);
  static const Decimal128 half = Number("0.5");
  Decimal128 root = ToDecimal(Value::Double(std::sqrt(ToDouble(scaled.number))));
  for (int i = 0; i < 2; ++i) root = Multiply(Add(root, Divide(scaled.number, root)), half);
  return WithExponent(TimesTenTo(NearestRoot(scaled.number, root), scaled.exponent / 2), half_exponent);
}

Decimal128 Exponential(Decimal128 value) {
  constexpr double kTooMuch = 15000;
  if (IsNaN(value)) return value;
  const double about = ToDouble(value);
  if (about > kTooMuch) return Number("Infinity");
  if (about < -kTooMuch) return Number("0");
  // e^value = 10^tens * e^rest
  const int tens = static_cast<int>(std::lround(about / std::log(10.0)));
  const TimesLn10 taken = Ln10Times(tens);
  const Decimal128 rest = Minus(Minus(value, taken.high), taken.low);
  constexpr int kTerms = 40;
  Decimal128 sum = Whole(1);
  for (int i = kTerms; i > 0; --i) sum = Add(Whole(1), Divide(Multiply(rest, sum), Whole(i)));
  return Shortened(TimesTenTo(sum, tens));
}

Decimal128 NaturalLogarithm(Decimal128 value) {
  if (!IsFinite(value)) return value;
  if (std::abs(ToDouble(value) - 1) < 0.1) return Shortened(LogarithmNearOne(value));
  const Scaled scaled = Scale(value, /*even=*/false);
  // The double is right to 15 digits, and one step of Halley's method makes that 45.
  const Decimal128 guess = ToDecimal(Value::Double(std::log(ToDouble(scaled.number))));
  const Decimal128 power = Exponential(guess);
  const Decimal128 change = Divide(Multiply(Whole(2), Minus(scaled.number, power)), Add(scaled.number, power));
  const TimesLn10 scale = Ln10Times(scaled.exponent);
  return Shortened(Add(Add(scale.high, Add(guess, change)), scale.low));
}

Decimal128 CommonLogarithm(Decimal128 value) {
  if (!IsFinite(value)) return value;
  const Scaled scaled = Scale(value, /*even=*/false);
  if (IsZero(Minus(scaled.number, Whole(1)))) return Whole(scaled.exponent);
  return Divide(NaturalLogarithm(value), NaturalLogarithm(Whole(10)));
}

Decimal128 WithAllDigits(Decimal128 value) {
  constexpr int kExponentOfZero = -6176;
  return WithExponent(IsZero(value) ? Whole(0) : value, kExponentOfZero);
}

Decimal128 Power(Decimal128 base, Decimal128 exponent) {
  if (!IsFinite(base) || !IsFinite(exponent) || IsZero(base) || IsZero(exponent)) {
    return ExactDecimal(std::pow(ToDouble(base), ToDouble(exponent)));
  }
  const std::optional<int64_t> whole = Value::Decimal(exponent).view().ToInt64();
  if (!whole && IsNegative(base)) return Number("NaN");
  constexpr int64_t kMostFactors = 100000;
  if (whole && *whole >= -kMostFactors && *whole <= kMostFactors) {
    Decimal128 product = Whole(1);
    Decimal128 factor = base;
    for (int64_t rest = std::abs(*whole); rest > 0; rest /= 2) {
      if (rest % 2 == 1) product = Multiply(product, factor);
      if (rest > 1) factor = Multiply(factor, factor);
    }
    return *whole < 0 ? Divide(Whole(1), product) : product;
  }
  const Decimal128 magnitude = IsNegative(base) ? Negate(base) : base;
  const Decimal128 power = Exponential(Multiply(exponent, NaturalLogarithm(magnitude)));
  return IsNegative(base) && whole && *whole % 2 != 0 ? Negate(power) : power;
}

}  // namespace terrane::document::expression
