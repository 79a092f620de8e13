#include "document/expression/expression_sum.h"

#include <cmath>
#include <limits>

#include "document/builder.h"
#include "document/expression/expression_decimal.h"

namespace terrane::document {
namespace {

int Width(Type type) {
  switch (type) {
    case Type::kInt32:
      return 0;
    case Type::kInt64:
      return 1;
    case Type::kDouble:
      return 2;
    default:
      return 3;
  }
}

bool FitsLong(__int128 value) {
  return value >= std::numeric_limits<int64_t>::min() && value <= std::numeric_limits<int64_t>::max();
}

}  // namespace

void NumberSum::AddDouble(double value) {
  plain_ += value;
  // The rounding error of the sum (Knuth's TwoSum).
  const double sum = sum_ + value;
  const double added = sum - sum_;
  rest_ += (sum_ - (sum - added)) + (value - added);
  sum_ = sum;
}

void NumberSum::Add(ValueView number) {
  ++count_;
  if (Width(number.type()) > Width(type_)) type_ = number.type();
  if (number.type() == Type::kDouble) {
    AddDouble(number.AsDouble());
  } else if (number.type() == Type::kDecimal128) {
    decimal_ = decimal_ ? document::Add(*decimal_, number.AsDecimal128()) : number.AsDecimal128();
  } else {
    whole_ += number.AsInt64();
  }
}

void NumberSum::Merge(const NumberSum& other) {
  count_ += other.count_;
  if (Width(other.type_) > Width(type_)) type_ = other.type_;
  whole_ += other.whole_;
  const double plain = plain_ + other.plain_;
  AddDouble(other.sum_);
  AddDouble(other.rest_);
  plain_ = plain;
  if (other.decimal_) decimal_ = decimal_ ? document::Add(*decimal_, *other.decimal_) : other.decimal_;
}

double NumberSum::AsDouble() const {
  if (!std::isfinite(sum_) || !std::isfinite(rest_)) return plain_;
  if (whole_ == 0) return sum_ + rest_;
  NumberSum all = *this;
  // Each part of the whole number is exact as a double.
  const int64_t low = static_cast<int64_t>(whole_ & 0xFFFFFFFF);
  all.AddDouble(static_cast<double>(whole_ - low));
  all.AddDouble(static_cast<double>(low));
  return all.sum_ + all.rest_;
}

Decimal128 NumberSum::AsDecimal() const {
  using expression::ExactDecimal;
  // A sum begins with 0, so 1E+3 gives 1000.
  Decimal128 total{.high = uint64_t{6176} << 49, .low = 0};
  if (decimal_) total = document::Add(total, *decimal_);
  if (whole_ != 0) {
    if (FitsLong(whole_)) {
      total = document::Add(total, ToDecimal(Value::Int64(static_cast<int64_t>(whole_))));
    } else {
      total = document::Add(total, ExactDecimal(static_cast<double>(whole_)));
    }
  }
  if (!std::isfinite(sum_)) return document::Add(total, ExactDecimal(plain_));
  if (sum_ != 0) total = document::Add(total, ExactDecimal(sum_));
  if (rest_ != 0) total = document::Add(total, ExactDecimal(rest_));
  return total;
}

Value NumberSum::Total() const {
  if (type_ == Type::kDecimal128) return Value::Decimal(AsDecimal());
  if (type_ == Type::kDouble || !FitsLong(whole_)) return Value::Double(AsDouble());
  const int64_t whole = static_cast<int64_t>(whole_);
  const bool small = whole >= std::numeric_limits<int32_t>::min() && whole <= std::numeric_limits<int32_t>::max();
  return type_ == Type::kInt32 && small ? Value::Int32(static_cast<int32_t>(whole)) : Value::Int64(whole);
}

Value NumberSum::Average() const {
  if (count_ == 0) return Value();
  if (type_ == Type::kDecimal128) {
    return Value::Decimal(expression::Divide(AsDecimal(), ToDecimal(Value::Int64(count_))));
  }
  return Value::Double(AsDouble() / static_cast<double>(count_));
}

std::optional<int64_t> NumberSum::Milliseconds() const {
  if (type_ == Type::kDecimal128) {
    return expression::ToWhole(expression::RoundTo(AsDecimal(), 0, expression::Rounding::kHalfEven));
  }
  __int128 total = whole_;
  if (type_ == Type::kDouble) {
    const double part = std::round(sum_ + rest_);
    constexpr double kTooLarge = 0x1p100;
    if (!(std::fabs(part) < kTooLarge)) return std::nullopt;
    total += static_cast<__int128>(part);
  }
  return FitsLong(total) ? std::optional(static_cast<int64_t>(total)) : std::nullopt;
}

Value NumberSum::State() const {
  Builder state;
  state.Append("n", count_).Append("t", static_cast<int32_t>(type_));
  state.Append("h", static_cast<int64_t>(whole_ >> 64)).Append("l", static_cast<int64_t>(whole_));
  if (Width(type_) >= Width(Type::kDouble)) state.Append("s", sum_).Append("r", rest_).Append("p", plain_);
  if (decimal_) state.Append("d", Value::Decimal(*decimal_));
  return Value::Document(state.Finish());
}

std::optional<NumberSum> NumberSum::FromState(ValueView state) {
  if (state.type() != Type::kDocument) return std::nullopt;
  NumberSum sum;
  uint64_t high = 0;
  uint64_t low = 0;
  for (const Field& field : Fields(state.AsDocument())) {
    const ValueView value = field.value;
    if (value.type() == Type::kInt64) {
      if (field.name == "n") sum.count_ = value.AsInt64();
      if (field.name == "h") high = static_cast<uint64_t>(value.AsInt64());
      if (field.name == "l") low = static_cast<uint64_t>(value.AsInt64());
    } else if (value.type() == Type::kDouble) {
      if (field.name == "s") sum.sum_ = value.AsDouble();
      if (field.name == "r") sum.rest_ = value.AsDouble();
      if (field.name == "p") sum.plain_ = value.AsDouble();
    } else if (value.type() == Type::kInt32) {
      sum.type_ = static_cast<Type>(value.AsInt32());
      if (field.name != "t" || !ValueView(sum.type_, "").IsNumber()) return std::nullopt;
    } else if (value.type() == Type::kDecimal128) {
      sum.decimal_ = value.AsDecimal128();
    } else {
      return std::nullopt;
    }
  }
  sum.whole_ = static_cast<__int128>(static_cast<unsigned __int128>(high) << 64 | low);
  return sum;
}

}  // namespace terrane::document
