#include "document/expression/expression_decimal.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <string>

#include "document/number.h"

namespace terrane::document::expression {
namespace {

using Kind = DecimalParts::Kind;

constexpr int kLeastExponent = -6176;
constexpr int kGreatestExponent = 6111;
constexpr int kMostDigits = 34;

constexpr Uint128 TenTo(int n) {
  Uint128 power = 1;
  for (; n > 0; --n) power *= 10;
  return power;
}
constexpr Uint128 kTenTo33 = TenTo(33);
constexpr Uint128 kTenTo34 = TenTo(34);

Decimal128 Parsed(const char* text) {
  return DecimalFromString(text).value_or(Decimal128{});
}

Decimal128 Infinite(bool negative) {
  return Parsed(negative ? "-Infinity" : "Infinity");
}

// Whether the quotient of a rounding division gets one more. `twice` compares twice the remainder with the divisor.
bool RoundsUp(Rounding rounding, bool negative, bool odd, Uint128 rest, Uint128 divisor) {
  if (rest == 0) return false;
  switch (rounding) {
    case Rounding::kHalfEven:
      return rest > divisor - rest || (rest == divisor - rest && odd);
    case Rounding::kDown:
      return false;
    case Rounding::kFloor:
      return negative;
    case Rounding::kCeiling:
      return !negative;
  }
  return false;
}

// Drops the last digits of the coefficient.
void DropDigits(int digits, Rounding rounding, DecimalParts* parts) {
  // Beyond 35 digits nothing is left of the coefficient, and it is less than half of the divisor.
  const Uint128 divisor = TenTo(std::min(digits, kMostDigits + 1));
  const Uint128 rest = parts->coefficient % divisor;
  parts->coefficient /= divisor;
  if (RoundsUp(rounding, parts->negative, parts->coefficient % 2 == 1, rest, divisor)) ++parts->coefficient;
  parts->exponent += digits;
  if (parts->coefficient == kTenTo34) {
    parts->coefficient = kTenTo33;
    ++parts->exponent;
  }
}

// Brings the exponent into its range.
Decimal128 Assemble(DecimalParts parts) {
  if (parts.coefficient == 0) parts.exponent = std::clamp(parts.exponent, kLeastExponent, kGreatestExponent);
  for (; parts.exponent > kGreatestExponent && parts.coefficient < kTenTo33; --parts.exponent) parts.coefficient *= 10;
  if (parts.exponent > kGreatestExponent) return Infinite(parts.negative);
  if (parts.exponent < kLeastExponent) DropDigits(kLeastExponent - parts.exponent, Rounding::kHalfEven, &parts);
  return PutTogether(parts);
}

}  // namespace

Decimal128 Negate(Decimal128 value) {
  return {.high = value.high ^ uint64_t{1} << 63, .low = value.low};
}

bool IsZero(Decimal128 value) {
  const DecimalParts parts = TakeApart(value);
  return parts.kind == Kind::kFinite && parts.coefficient == 0;
}

bool IsNegative(Decimal128 value) {
  return !IsZero(value) && !IsNaN(value) && TakeApart(value).negative;
}

bool IsNaN(Decimal128 value) {
  return TakeApart(value).kind == Kind::kNaN;
}

bool IsFinite(Decimal128 value) {
  return TakeApart(value).kind == Kind::kFinite;
}

Decimal128 Divide(Decimal128 dividend, Decimal128 divisor) {
  const DecimalParts a = TakeApart(dividend);
  const DecimalParts b = TakeApart(divisor);
  const bool negative = a.negative != b.negative;
  const bool undefined =
      (a.kind == Kind::kInfinity && b.kind == Kind::kInfinity) || (IsZero(dividend) && IsZero(divisor));
  if (a.kind == Kind::kNaN || b.kind == Kind::kNaN || undefined) return Parsed("NaN");
  if (a.kind == Kind::kInfinity || IsZero(divisor)) return Infinite(negative);
  if (b.kind == Kind::kInfinity) return Parsed(negative ? "-0" : "0");
  DecimalParts quotient{.negative = negative, .exponent = a.exponent - b.exponent};
  quotient.coefficient = a.coefficient / b.coefficient;
  Uint128 rest = a.coefficient % b.coefficient;
  for (; rest != 0 && quotient.coefficient < kTenTo33; --quotient.exponent) {
    rest *= 10;
    quotient.coefficient = quotient.coefficient * 10 + rest / b.coefficient;
    rest %= b.coefficient;
  }
  if (RoundsUp(Rounding::kHalfEven, negative, quotient.coefficient % 2 == 1, rest, b.coefficient)) {
    ++quotient.coefficient;
    if (quotient.coefficient == kTenTo34) {
      quotient.coefficient = kTenTo33;
      ++quotient.exponent;
    }
  }
  return Assemble(quotient);
}

Decimal128 Remainder(Decimal128 dividend, Decimal128 divisor) {
  DecimalParts a = TakeApart(dividend);
  DecimalParts b = TakeApart(divisor);
  if (a.kind != Kind::kFinite || b.kind == Kind::kNaN || IsZero(divisor)) return Parsed("NaN");
  if (b.kind == Kind::kInfinity) return dividend;
  if (a.exponent < b.exponent) {
    // Bring the divisor to the smaller exponent. If it does not fit, it is greater than the dividend.
    for (; b.exponent > a.exponent && b.coefficient <= a.coefficient; --b.exponent) b.coefficient *= 10;
    if (b.exponent > a.exponent) return dividend;
  }
  constexpr int kDigitsAtOnce = 4;
  a.coefficient %= b.coefficient;
  while (a.exponent > b.exponent && a.coefficient != 0) {
    const int digits = std::min(kDigitsAtOnce, a.exponent - b.exponent);
    a.coefficient = a.coefficient * TenTo(digits) % b.coefficient;
    a.exponent -= digits;
  }
  a.exponent = b.exponent;
  return Assemble(a);
}

Decimal128 RoundTo(Decimal128 value, int place, Rounding rounding) {
  DecimalParts parts = TakeApart(value);
  if (parts.kind != Kind::kFinite) return value;
  if (parts.exponent < -place) DropDigits(-place - parts.exponent, rounding, &parts);
  // 2.5 with two places is 2.50.
  for (; parts.exponent > -place && parts.coefficient < kTenTo33; --parts.exponent) parts.coefficient *= 10;
  return Assemble(parts);
}

Decimal128 TimesTenTo(Decimal128 value, int exponent) {
  DecimalParts parts = TakeApart(value);
  if (parts.kind != Kind::kFinite) return value;
  parts.exponent += exponent;
  return Assemble(parts);
}

Decimal128 ExactDecimal(double value) {
  if (!std::isfinite(value) || value == 0) return ToDecimal(Value::Double(value));
  char text[64];
  std::snprintf(text, sizeof(text), "%.33e", value);
  DecimalParts parts = TakeApart(Parsed(text));
  for (; parts.coefficient % 10 == 0 && parts.exponent < 0; ++parts.exponent) parts.coefficient /= 10;
  return Assemble(parts);
}

double ToDouble(Decimal128 value) {
  const DecimalParts parts = TakeApart(value);
  if (parts.kind == Kind::kNaN) return std::numeric_limits<double>::quiet_NaN();
  const double infinity = std::numeric_limits<double>::infinity();
  if (parts.kind == Kind::kInfinity) return parts.negative ? -infinity : infinity;
  return std::strtod(DecimalToString(value).c_str(), nullptr);
}

double ToDouble(ValueView number) {
  if (number.type() == Type::kDouble) return number.AsDouble();
  if (number.type() == Type::kDecimal128) return ToDouble(number.AsDecimal128());
  return static_cast<double>(number.AsInt64());
}

std::optional<int64_t> ToWhole(Decimal128 value) {
  if (!IsFinite(value)) return std::nullopt;
  return Value::Decimal(RoundTo(value, 0, Rounding::kDown)).view().ToInt64();
}

}  // namespace terrane::document::expression
