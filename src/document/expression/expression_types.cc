// Types and conversions, sizes, and $rand.
#include <algorithm>
#include <charconv>
#include <cmath>

#include "absl/strings/charconv.h"
#include "common/base/error_kind.h"
#include "common/base/hex.h"
#include "document/expression/binary_text.h"
#include "document/expression/expression_dates.h"
#include "document/expression/expression_decimal.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_text.h"

namespace terrane::document::expression {
namespace {

absl::Status NoConversion(ValueView value, Type to) {
  return InvalidArgument("a value of type ", TypeName(value.type()), " cannot become ", TypeName(to));
}

absl::Status NotANumber(std::string_view text) {
  constexpr size_t kShown = 40;
  const size_t end = ByteOfCodePoint(text, kShown);
  return InvalidArgument("'", text.substr(0, end), end < text.size() ? "..' " : "' ", "is not such a number");
}

absl::StatusOr<double> DoubleFromText(std::string_view text) {
  double value = 0;
  const std::string_view digits = text.substr(text.starts_with('+') && !text.starts_with("+-") ? 1 : 0);
  const auto [end, error] = absl::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error != std::errc() || end != digits.data() + digits.size()) return NotANumber(text);
  return value;
}

absl::StatusOr<int64_t> WholeFromText(std::string_view text) {
  int64_t value = 0;
  const std::string_view digits = text.substr(text.starts_with('+') && !text.starts_with("+-") ? 1 : 0);
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error != std::errc() || end != digits.data() + digits.size()) return NotANumber(text);
  return value;
}

// For $toInt, $toLong and dates: cuts off the fraction.
absl::StatusOr<int64_t> ToWholeNumber(ValueView value, Type to) {
  std::optional<int64_t> whole;
  switch (value.type()) {
    case Type::kInt32:
    case Type::kInt64:
      return value.AsInt64();
    case Type::kDouble: {
      const double number = std::trunc(value.AsDouble());
      if (number >= -0x1p63 && number < 0x1p63) whole = static_cast<int64_t>(number);
      break;
    }
    case Type::kDecimal128:
      whole = ToWhole(value.AsDecimal128());
      break;
    case Type::kBool:
      return value.AsBool() ? 1 : 0;
    case Type::kString:
      return WholeFromText(value.AsString());
    default:
      return NoConversion(value, to);
  }
  if (whole) return *whole;
  return InvalidArgument("the number does not fit into ", TypeName(to));
}

absl::StatusOr<Value> ConvertToDouble(ValueView value) {
  if (value.type() == Type::kBool) return Value::Double(value.AsBool() ? 1 : 0);
  if (value.type() == Type::kDate) return Value::Double(static_cast<double>(value.AsDateMs()));
  if (value.type() == Type::kString) {
    TERRANE_ASSIGN_OR_RETURN(const double number, DoubleFromText(value.AsString()));
    return Value::Double(number);
  }
  if (!value.IsNumber()) return NoConversion(value, Type::kDouble);
  const double number = ToDouble(value);
  const bool overflow = value.type() == Type::kDecimal128 && std::isinf(number) && IsFinite(value.AsDecimal128());
  if (overflow) return InvalidArgument("the number does not fit into double");
  return Value::Double(number);
}

absl::StatusOr<Value> ConvertToDecimal(ValueView value) {
  if (value.type() == Type::kBool) return Value::Decimal(ToDecimal(Value::Int32(value.AsBool() ? 1 : 0)));
  if (value.type() == Type::kDate) return Value::Decimal(ToDecimal(Value::Int64(value.AsDateMs())));
  if (value.type() == Type::kString) {
    const std::optional<Decimal128> number = DecimalFromString(value.AsString());
    if (!number) return NotANumber(value.AsString());
    return Value::Decimal(*number);
  }
  if (!value.IsNumber()) return NoConversion(value, Type::kDecimal128);
  return Value::Decimal(ToDecimal(value));
}

absl::StatusOr<Value> ConvertToDate(ValueView value) {
  if (const std::optional<int64_t> ms = AsDate(value)) return Value::Date(*ms);
  if (value.type() == Type::kString) {
    TERRANE_ASSIGN_OR_RETURN(const int64_t ms, ParseDate(value.AsString(), "", std::nullopt));
    return Value::Date(ms);
  }
  // Ints are refused because they cannot hold the milliseconds of today.
  if (!value.IsNumber() || value.type() == Type::kInt32) return NoConversion(value, Type::kDate);
  TERRANE_ASSIGN_OR_RETURN(const int64_t ms, ToWholeNumber(value, Type::kDate));
  return Value::Date(ms);
}

absl::StatusOr<Value> ConvertToObjectId(ValueView value) {
  if (value.type() != Type::kString) return NoConversion(value, Type::kObjectId);
  constexpr size_t kHexDigits = 24;
  const std::string_view text = value.AsString();
  const bool valid = text.size() == kHexDigits && std::ranges::all_of(text, [](char c) {
                       return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
                     });
  if (!valid) return InvalidArgument("the text does not have the 24 hexadecimal digits of an objectId");
  return Value::ObjectId(BytesOfHex(text));
}

constexpr Type kTargets[] = {Type::kDouble, Type::kString, Type::kObjectId,   Type::kBool,  Type::kDate,
                             Type::kInt32,  Type::kInt64,  Type::kDecimal128, Type::kBinary};

// The error says why it is not possible. `value` must not be null.
absl::StatusOr<Value> ConvertTo(ValueView value, Type to) {
  if (std::ranges::count(kTargets, to) == 0) return NoConversion(value, to);
  if (value.type() == to) return Value(value);
  if (value.type() == Type::kSymbol) return ConvertTo(Value::String(value.AsString()), to);
  switch (to) {
    case Type::kDouble:
      return ConvertToDouble(value);
    case Type::kDecimal128:
      return ConvertToDecimal(value);
    case Type::kInt64: {
      if (value.type() == Type::kDate) return Value::Int64(value.AsDateMs());
      TERRANE_ASSIGN_OR_RETURN(const int64_t number, ToWholeNumber(value, to));
      return Value::Int64(number);
    }
    case Type::kInt32: {
      TERRANE_ASSIGN_OR_RETURN(const int64_t number, ToWholeNumber(value, to));
      const int32_t small = static_cast<int32_t>(number);
      if (small != number) return InvalidArgument("the number does not fit into int");
      return Value::Int32(small);
    }
    case Type::kString: {
      const std::optional<std::string> text = ToText(value);
      if (!text) return NoConversion(value, to);
      return Value::String(*text);
    }
    case Type::kBool:
      return Value::Bool(IsTrue(value));
    case Type::kDate:
      return ConvertToDate(value);
    case Type::kObjectId:
      return ConvertToObjectId(value);
    default:
      return NoConversion(value, to);
  }
}

struct Conversion {
  Type to;
  std::string_view format = "auto";  // this and the next: for binary data
  uint8_t subtype = 0;
};

// `on_error`: the operand that stands in for an error.
Result ConvertInput(const Call& call, const Conversion& conversion, std::optional<size_t> on_error = std::nullopt) {
  if (IsNullish(call[0])) return Call::Null();
  const auto& [to, format, subtype] = conversion;
  if (to == Type::kString && call[0]->type() == to) return call[0];
  const bool is_binary = call[0]->type() == Type::kBinary;
  const absl::StatusOr<Value> converted = is_binary && to == Type::kString ? TextOfBinary(*call[0], format)
                                          : (is_binary || IsString(call[0])) && to == Type::kBinary
                                              ? BinaryOf(*call[0], format, subtype)
                                              : ConvertTo(*call[0], to);
  // Each conversion to hexadecimal digits doubles the size.
  if (converted.ok()) return converted->view().bytes().size() > call.room() ? call.TooLarge() : call.Keep(*converted);
  if (on_error && call.Has(*on_error)) return call.Late(*on_error);
  return WithKind(call.Wrong("cannot convert: ", MessageOf(converted.status())), ErrorKind::kFailedConversion);
}

Result ConvertOnly(const Call& call, Type to) {
  return ConvertInput(call, {to});
}

// By its name or number, which is -1 for minKey. Any type can be asked for, but only null becomes one outside of kTargets.
std::optional<Type> TypeNamedBy(ValueView name) {
  for (int number = -1; number <= INT8_MAX; ++number) {
    const auto type = static_cast<Type>(number);
    const bool is_named = IsString(name) ? name.AsString() == TypeName(type) : name.ToInt64() == number;
    if (is_named && TypeName(type) != "unknown") return type;
  }
  return std::nullopt;
}

// From the operands `to`, which may be {type, subtype}, and `format`.
absl::StatusOr<Conversion> ReadConversion(const Call& call) {
  const std::string_view parts = IsDocument(call[1]) ? call[1]->AsDocument() : "";
  const ValueView name = FindDirect(parts, "type").value_or(*call[1]);
  const std::optional<Type> to = TypeNamedBy(name);
  if (!to) {
    return WithKind(
        call.Wrong("needs one of these types as to: double, string, objectId, bool, date, int, long, decimal, binData"),
        IsString(name) ? ErrorKind::kNone : ErrorKind::kBadSyntax);
  }
  if (!IsNullish(call[2]) && !(IsString(call[2]) && IsBinaryFormat(call[2]->AsString())))
    return call.Wrong("needs one of these as format: auto, base64, base64url, hex, utf8, uuid");
  const Operand given = *to == Type::kBinary ? FindDirect(parts, "subtype") : std::nullopt;
  const int64_t subtype = given ? given->ToInt64().value_or(-1) : 0;
  if (subtype < 0 || subtype == kOldBinarySubtype || (subtype > 9 && subtype < 128) || subtype > UINT8_MAX)
    return call.Wrong("needs one of these as subtype: 0, 1, 3 to 9, 128 to 255");
  return Conversion{*to, IsString(call[2]) ? call[2]->AsString() : "", static_cast<uint8_t>(subtype)};
}

// Operands: input, to, format, onError, onNull.
Result ConvertNow(const Call& call) {
  const bool takes_on_null = IsNullish(call[0]) && call.Has(4);
  if (IsNullish(call[1])) return takes_on_null ? call.Late(4) : Call::Null();
  TERRANE_ASSIGN_OR_RETURN(const Conversion conversion, ReadConversion(call));
  return takes_on_null ? call.Late(4) : ConvertInput(call, conversion, 3);
}

Result EvaluateRand(const ExpressionNode& node, Evaluation* evaluation) {
  return Call(node, evaluation).Double(evaluation->random().Fraction());
}

}  // namespace

Result Convert(const ExpressionNode& node, Evaluation* evaluation) {
  return EvaluateFirst(node, evaluation, 3, ConvertNow);
}
Result ToBool(const Call& call) {
  return ConvertOnly(call, Type::kBool);
}
Result ToDate(const Call& call) {
  return ConvertOnly(call, Type::kDate);
}
Result ToDecimalValue(const Call& call) {
  return ConvertOnly(call, Type::kDecimal128);
}
Result ToDoubleValue(const Call& call) {
  return ConvertOnly(call, Type::kDouble);
}
Result ToInt(const Call& call) {
  return ConvertOnly(call, Type::kInt32);
}
Result ToLong(const Call& call) {
  return ConvertOnly(call, Type::kInt64);
}
Result ToObjectId(const Call& call) {
  return ConvertOnly(call, Type::kObjectId);
}
Result ToString(const Call& call) {
  return ConvertOnly(call, Type::kString);
}
Result ToUuid(const Call& call) {
  return ConvertInput(call, {Type::kBinary, "uuid", kUuidSubtype});
}

Result TypeOfValue(const Call& call) {
  return call.String(TypeText(call[0]));
}
Result IsNumberValue(const Call& call) {
  return Call::Bool(IsNumber(call[0]));
}

Result BinarySize(const Call& call) {
  if (IsNullish(call[0])) return Call::Null();
  if (IsString(call[0])) return call.IntOrLong(static_cast<int64_t>(call[0]->AsString().size()));
  if (call[0]->type() != Type::kBinary) {
    return call.Needs("a string or binary data", call[0]);
  }
  return call.IntOrLong(static_cast<int64_t>(call[0]->AsBinary().size()));
}

Result BsonSize(const Call& call) {
  if (IsNullish(call[0])) return Call::Null();
  if (!IsDocument(call[0])) return call.Needs("an object", call[0]);
  return call.IntOrLong(static_cast<int64_t>(call[0]->bytes().size()));
}

absl::StatusOr<NodePtr> ParseRand(NodeParser& parser, const Operator& op, ValueView operand) {
  const bool empty = operand.IsContainer() && Fields(operand.AsDocument()).begin() == std::default_sentinel;
  if (!empty) return InvalidArgument("expression operator $rand takes no operands: write {$rand: {}}");
  parser.UseRandom();
  return NodeParser::Make(EvaluateRand, &op);
}

}  // namespace terrane::document::expression
