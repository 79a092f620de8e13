// Internal: what expressions calculate with decimals beyond sums and products (decimal_arithmetic.h).
#pragma once

#include <cstdint>
#include <optional>

#include "document/decimal_arithmetic.h"
#include "document/value.h"

namespace terrane::document::expression {

Decimal128 Negate(Decimal128 value);
bool IsZero(Decimal128 value);
bool IsNegative(Decimal128 value);
bool IsNaN(Decimal128 value);
bool IsFinite(Decimal128 value);

// Rounds half to even after 34 digits. An exact result has no more digits than it needs: 1 / 8 = 0.125.
Decimal128 Divide(Decimal128 dividend, Decimal128 divisor);
// What is left after division by a number other than 0. Has the sign of `dividend`.
Decimal128 Remainder(Decimal128 dividend, Decimal128 divisor);

enum class Rounding { kHalfEven, kDown, kFloor, kCeiling };
// Removes the digits after `place` decimal places; with a negative place also those before the point. Pads with 0.
Decimal128 RoundTo(Decimal128 value, int place, Rounding rounding);

Decimal128 TimesTenTo(Decimal128 value, int exponent);

// To 34 digits. ToDecimal keeps only 15.
Decimal128 ExactDecimal(double value);
// The nearest double; infinity if the value is too large.
double ToDouble(Decimal128 value);
double ToDouble(ValueView number);
// Without the fraction. nullopt: it does not fit.
std::optional<int64_t> ToWhole(Decimal128 value);

// For positive numbers, to about 33 digits.
Decimal128 SquareRoot(Decimal128 value);
Decimal128 NaturalLogarithm(Decimal128 value);
Decimal128 CommonLogarithm(Decimal128 value);
// For all numbers.
Decimal128 Exponential(Decimal128 value);
// Pads with zeros to 34 digits, as MongoDB does for a power.
Decimal128 WithAllDigits(Decimal128 value);
// `base` to the power of `exponent`, as std::pow defines it.
Decimal128 Power(Decimal128 base, Decimal128 exponent);

}  // namespace terrane::document::expression
