// $add $subtract $multiply $divide $mod. Null or a missing field makes the result null.
#include <algorithm>
#include <cmath>

#include "common/base/error_kind.h"
#include "document/expression/expression_decimal.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_sum.h"
#include "document/expression/plain_numbers.h"

namespace terrane::document::expression {
namespace {

bool IsDate(const Operand& value) {
  return value && value->type() == Type::kDate;
}

bool AnyOfType(const Call& call, Type type) {
  return call[0]->type() == type || call[1]->type() == type;
}

// nullopt: both are numbers. Otherwise the result: null or an error.
std::optional<Result> UnlessNumbers(const Call& call) {
  if (IsNumber(call[0]) && IsNumber(call[1])) return std::nullopt;
  if (IsNullish(call[0]) || IsNullish(call[1])) return Call::Null();
  return WithKind(call.Needs("numbers", IsNumber(call[0]) ? call[1] : call[0]), ErrorKind::kWrongType);
}

Result SubtractFromDate(const Call& call) {
  const int64_t date = call[0]->AsDateMs();
  std::optional<int64_t> other;
  if (IsDate(call[1])) {
    other = call[1]->AsDateMs();
  } else if (IsNumber(call[1])) {
    NumberSum rounded;  // as in $add
    rounded.Add(*call[1]);
    other = rounded.Milliseconds();
  } else {
    return WithKind(call.Wrong("can subtract a number or a date from a date, not a value of type ", TypeText(call[1])),
                    ErrorKind::kWrongType);
  }
  int64_t difference = 0;
  if (!other || __builtin_sub_overflow(date, *other, &difference)) return call.Wrong("leaves the range of dates");
  return IsDate(call[1]) ? call.Int64(difference) : call.Date(difference);
}

}  // namespace

Result AddAll(const Call& call) {
  // Two small numbers are the most frequent case.
  if (call.size() == 2 && call[0] && call[1]) {
    if (call[0]->type() == Type::kDouble && call[1]->type() == Type::kDouble)
      return call.Double(call[0]->AsDouble() + call[1]->AsDouble());
    const std::optional<int64_t> a = AsInteger(*call[0]), b = AsInteger(*call[1]);
    if (int64_t whole = 0; a && b && !__builtin_add_overflow(*a, *b, &whole))
      return AnyOfType(call, Type::kInt64) ? call.Int64(whole) : call.IntOrLong(whole);
  }
  NumberSum sum;
  bool has_date = false;
  const bool has_decimal = std::ranges::any_of(
      call.operands(), [](const Operand& value) { return value && value->type() == Type::kDecimal128; });
  for (const Operand& value : call.operands()) {
    if (IsNullish(value)) return Call::Null();
    if (has_date && value->IsNumber()) {  // each step gives a date again
      NumberSum step;
      step.Add(*value);
      const std::optional<int64_t> ms = step.Milliseconds();
      if (!ms) return call.Wrong("leaves the range of dates");
      sum.Add(Value::Int64(*ms));
    } else if (has_decimal && value->type() == Type::kDouble) {
      sum.Add(Value::Decimal(ToDecimal(*value)));  // with 15 digits; $sum takes all
    } else if (value->IsNumber()) {
      sum.Add(*value);
    } else if (!IsDate(value)) {
      return WithKind(call.Needs("numbers and dates", value), ErrorKind::kWrongType);
    } else if (has_date) {
      return call.Flawed(Flaw::kConflict, {}, "can add only one date");
    } else {
      has_date = true;
      sum.Add(Value::Int64(value->AsDateMs()));
    }
  }
  if (!has_date) return call.Keep(sum.Total());
  const std::optional<int64_t> ms = sum.Milliseconds();
  return ms ? call.Date(*ms) : call.Wrong("leaves the range of dates");
}

Result Subtract(const Call& call) {
  if (IsNullish(call[0]) || IsNullish(call[1])) return Call::Null();
  if (IsDate(call[0])) return SubtractFromDate(call);
  if (std::optional<Result> other = UnlessNumbers(call)) return *std::move(other);
  if (AnyOfType(call, Type::kDecimal128)) return call.Decimal(Add(ToDecimal(*call[0]), Negate(ToDecimal(*call[1]))));
  if (AnyOfType(call, Type::kDouble)) return call.Double(ToDouble(*call[0]) - ToDouble(*call[1]));
  int64_t difference = 0;
  if (__builtin_sub_overflow(call[0]->AsInt64(), call[1]->AsInt64(), &difference)) {
    return call.Double(ToDouble(*call[0]) - ToDouble(*call[1]));
  }
  return AnyOfType(call, Type::kInt64) ? call.Int64(difference) : call.IntOrLong(difference);
}

Result MultiplyAll(const Call& call) {
  // The product so far, in the widest type that was needed.
  int64_t whole = 1;
  double number = 1;
  std::optional<Decimal128> decimal;
  bool is_double = false;
  bool is_long = false;
  for (const Operand& value : call.operands()) {
    if (IsNullish(value)) return Call::Null();
    if (!value->IsNumber()) return WithKind(call.Needs("numbers", value), ErrorKind::kWrongType);
    if (decimal || value->type() == Type::kDecimal128) {
      if (!decimal) decimal = ToDecimal(is_double ? Value::Double(number) : Value::Int64(whole));
      decimal = Multiply(*decimal, ToDecimal(*value));
      continue;
    }
    number *= ToDouble(*value);
    is_long = is_long || value->type() == Type::kInt64;
    is_double = is_double || value->type() == Type::kDouble || __builtin_mul_overflow(whole, value->AsInt64(), &whole);
  }
  if (decimal) return call.Decimal(*decimal);
  if (is_double) return call.Double(number);
  return is_long ? call.Int64(whole) : call.IntOrLong(whole);
}

Result DivideTwo(const Call& call) {
  if (std::optional<Result> other = UnlessNumbers(call)) return *std::move(other);
  if (AnyOfType(call, Type::kDecimal128)) {
    const Decimal128 divisor = ToDecimal(*call[1]);
    if (IsZero(divisor)) return call.Flawed(Flaw::kValue, {}, "cannot divide by 0");
    return call.Decimal(Divide(ToDecimal(*call[0]), divisor));
  }
  const double divisor = ToDouble(*call[1]);
  if (divisor == 0) return call.Flawed(Flaw::kValue, {}, "cannot divide by 0");
  return call.Double(ToDouble(*call[0]) / divisor);
}

Result Mod(const Call& call) {
  if (std::optional<Result> other = UnlessNumbers(call)) return *std::move(other);
  if (AnyOfType(call, Type::kDecimal128)) {
    const Decimal128 divisor = ToDecimal(*call[1]);
    if (IsZero(divisor)) return call.Flawed(Flaw::kValue, {}, "cannot divide by 0");
    return call.Decimal(Remainder(ToDecimal(*call[0]), divisor));
  }
  const double divisor = ToDouble(*call[1]);
  if (divisor == 0) return call.Flawed(Flaw::kValue, {}, "cannot divide by 0");
  if (AnyOfType(call, Type::kDouble)) return call.Double(std::fmod(ToDouble(*call[0]), divisor));
  const int64_t whole = call[1]->AsInt64();
  const int64_t rest = whole == -1 ? 0 : call[0]->AsInt64() % whole;  // INT64_MIN % -1 overflows
  return AnyOfType(call, Type::kInt64) ? call.Int64(rest) : call.IntOrLong(rest);
}

}  // namespace terrane::document::expression
