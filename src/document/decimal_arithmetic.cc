#include "document/decimal_arithmetic.h"

#include <charconv>
#include <cmath>

#include "document/bytes.h"
#include "document/number.h"

// In decimal_operators.c. The pointers must refer to 16 aligned bytes.
extern "C" {
void terrane_decimal_add(const void* a, const void* b, void* sum);
void terrane_decimal_multiply(const void* a, const void* b, void* product);
}

namespace terrane::document {
namespace {

// The same 16 bytes as BSON's decimal128 and gcc's _Decimal128.
struct alignas(16) Bytes {
  uint64_t low;
  uint64_t high;
};

Decimal128 Calculate(void (*operation)(const void*, const void*, void*), Decimal128 a, Decimal128 b) {
  const Bytes left{a.low, a.high}, right{b.low, b.high};
  Bytes result{};
  operation(&left, &right, &result);
  return {.high = result.high, .low = result.low};
}

Decimal128 FromText(std::string_view text) {
  std::optional<Decimal128> value = DecimalFromString(text);
  Require(value.has_value(), "a double or an integer has at most 34 digits");
  return *value;
}

}  // namespace

Decimal128 Add(Decimal128 a, Decimal128 b) {
  return Calculate(terrane_decimal_add, a, b);
}

Decimal128 Multiply(Decimal128 a, Decimal128 b) {
  return Calculate(terrane_decimal_multiply, a, b);
}

Decimal128 ToDecimal(ValueView number) {
  if (number.type() == Type::kDecimal128) return number.AsDecimal128();
  if (number.type() != Type::kDouble) {
    const bool negative = number.AsInt64() < 0;
    const auto bits = static_cast<uint64_t>(number.AsInt64());
    return PutTogether({.negative = negative, .coefficient = negative ? 0 - bits : bits});
  }
  const double value = number.AsDouble();
  if (std::isnan(value)) return FromText("NaN");
  if (std::isinf(value)) return FromText(value < 0 ? "-Infinity" : "Infinity");
  if (value == 0) return FromText(std::signbit(value) ? "-0" : "0");
  char text[32];
  const auto end = std::to_chars(text, text + sizeof(text), value, std::chars_format::scientific, 14).ptr;
  return FromText({text, static_cast<size_t>(end - text)});
}

}  // namespace terrane::document
