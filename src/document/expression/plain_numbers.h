// Internal: Compare and ToInt64 of value.h, without the way through CanonicalNumber for the frequent numbers.
#pragma once

#include <cmath>
#include <cstdint>
#include <optional>

#include "document/bytes.h"
#include "document/value.h"

namespace terrane::document {

// nullopt: it is neither an int nor a long.
inline std::optional<int64_t> AsInteger(ValueView value) {
  if (value.type() == Type::kInt32) return LoadLittle<int32_t>(value.bytes());
  if (value.type() == Type::kInt64) return LoadLittle<int64_t>(value.bytes());
  return std::nullopt;
}

inline std::optional<int64_t> WholeValueOf(ValueView value) {
  if (value.type() == Type::kDecimal128) return value.ToInt64();
  if (value.type() != Type::kDouble) return AsInteger(value);
  const auto number = LoadLittle<double>(value.bytes());
  if (number >= -0x1p63 && number < 0x1p63 && std::trunc(number) == number) return static_cast<int64_t>(number);
  return std::nullopt;
}

// Of an int, long or double, rounded to the nearest. NaN for all other values.
inline double NearestDoubleOf(ValueView value) {
  if (value.type() == Type::kDouble) return LoadLittle<double>(value.bytes());
  const std::optional<int64_t> integer = AsInteger(value);
  return integer ? static_cast<double>(*integer) : NAN;
}

// nullopt: only Compare knows. Neither value is NaN if there is an answer.
[[gnu::always_inline]] inline std::optional<int> OrderOfPlainNumbers(ValueView a, ValueView b) {
  if (const std::optional<int64_t> left = AsInteger(a), right = AsInteger(b); left && right)
    return static_cast<int>(*left > *right) - static_cast<int>(*left < *right);
  // Rounding keeps the order, but can make different numbers equal.
  const double left = NearestDoubleOf(a), right = NearestDoubleOf(b);
  if (left < right) return -1;
  if (left > right) return 1;
  if (left == right && std::fabs(left) < 0x1p53) return 0;
  return std::nullopt;
}

inline int CompareQuickly(ValueView a, ValueView b) {
  const std::optional<int> order = OrderOfPlainNumbers(a, b);
  return order ? *order : Compare(a, b);
}

}  // namespace terrane::document
