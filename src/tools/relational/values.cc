#include "tools/relational/values.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/utf8.h"
#include "tools/relational/json_values.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

using document::Type;
using document::Value;
using document::ValueView;
using MaybeValue = std::optional<Value>;

constexpr int kDecimalDigits = 34;
constexpr int kMostDigitsOfMysql = 65;
constexpr uint8_t kUuidSubtype = 4;

bool IsWhole(Kind kind) {
  return kind == Kind::kInteger || kind == Kind::kYear || kind == Kind::kBit;
}

absl::Status Unfit(std::string_view cell, std::string_view expected) {
  return InvalidArgument("expected ", expected, ", found \"", absl::CHexEscape(ToAbsl(cell.substr(0, 40))), "\"");
}

absl::Status WrongType(ValueView value, std::string_view expected) {
  return InvalidArgument("expected ", expected, ", found a value of type ", document::TypeName(value.type()));
}

absl::StatusOr<MaybeValue> DateOfCell(const Member& member, std::string_view cell) {
  if (cell.size() < 10 || cell.size() > kDatePattern.size()) return Unfit(cell, "a date");
  int parts[7] = {};
  for (size_t i = 0, part = 0; i < kDatePattern.size(); ++i) {
    const char c = i < cell.size() ? cell[i] : kDatePattern[i];
    if (kDatePattern[i] == '0' ? !absl::ascii_isdigit(c) : c != kDatePattern[i]) return Unfit(cell, "a date");
    if (kDatePattern[i] == '0') {
      parts[part] = parts[part] * 10 + (c - '0');
    } else {
      ++part;
    }
  }
  if (parts[1] == 0 || parts[2] == 0) return MaybeValue();
  const absl::CivilSecond time(parts[0], parts[1], parts[2], parts[3], parts[4], parts[5]);
  if (time.day() != parts[2] || time.month() != parts[1]) return Unfit(cell, "a day that exists");
  return MaybeValue(Value::Date(absl::ToUnixMillis(absl::FromCivil(time, member.zone)) + parts[6] / 1000));
}

absl::StatusOr<std::string> CellOfDate(const Member& member, ValueView value) {
  if (value.type() != Type::kDate) return WrongType(value, "a date");
  const absl::TimeZone::CivilInfo at = member.zone.At(absl::FromUnixMillis(value.AsDateMs()));
  if (at.cs.year() < 0 || at.cs.year() > 9999) return InvalidArgument("expected a year from 0 to 9999");
  std::string cell = absl::StrFormat("%04d-%02d-%02d", at.cs.year(), at.cs.month(), at.cs.day());
  if (member.column.kind == Kind::kDate) return cell;
  absl::StrAppendFormat(&cell, " %02d:%02d:%02d", at.cs.hour(), at.cs.minute(), at.cs.second());
  if (member.column.scale == 0) return cell;
  return cell + absl::StrFormat(".%06d", absl::ToInt64Microseconds(at.subsecond)).substr(0, member.column.scale + 1);
}

// A number without an exponent, rounded half away from zero to `scale` digits after the point.
absl::StatusOr<std::string> FixedPoint(ValueView value, int scale) {
  if (!value.IsNumber()) return WrongType(value, "a number");
  const std::string text = value.type() == Type::kDouble       ? TextOfDouble(value.AsDouble())
                           : value.type() == Type::kDecimal128 ? document::DecimalToString(value.AsDecimal128())
                                                               : StrCat(value.AsInt64());
  if (text.find_first_of("nN") != std::string::npos) return Unfit(text, "a finite number");
  const size_t end = std::min(text.find_first_of("eE"), text.size());
  int exponent = 0;
  if (end < text.size() && !absl::SimpleAtoi(text.substr(end + 1), &exponent)) return Unfit(text, "a number");
  if (const size_t point = text.find('.'); point < end) exponent -= static_cast<int>(end - point - 1);
  std::string digits = absl::StrReplaceAll(text.substr(0, end), {{"-", ""}, {".", ""}});
  const int added = exponent + scale;
  if (added >= 0) {
    digits.append(added, '0');
  } else {
    digits.insert(0, 1 - added, '0');
    size_t at = digits.size() + added;
    const bool up = digits[at] >= '5';
    digits.resize(at);
    while (up && ++digits[--at] > '9') digits[at] = '0';
  }
  digits.erase(0, digits.find_first_not_of('0'));
  if (digits.size() > kMostDigitsOfMysql) return Unfit(text, "at most 65 digits");
  const bool negative = text[0] == '-' && !digits.empty();
  if (std::ssize(digits) <= scale) digits.insert(0, scale + 1 - digits.size(), '0');
  if (scale > 0) digits.insert(digits.size() - scale, ".");
  return negative ? "-" + digits : digits;
}

absl::StatusOr<std::string> CellOfWhole(ValueView value) {
  if (const std::optional<int64_t> whole = value.ToInt64()) return StrCat(*whole);
  TERRANE_ASSIGN_OR_RETURN(std::string cell, FixedPoint(value, 0));
  const auto again = document::DecimalFromString(cell);
  if (!again || !document::Equal(Value::Decimal(*again), value)) return InvalidArgument("expected a whole number");
  return cell;
}

absl::StatusOr<std::string> CellOfDouble(const Column& column, ValueView value) {
  double number = 0;
  if (value.type() == Type::kDouble) {
    number = value.AsDouble();
  } else if (value.type() == Type::kDecimal128) {
    if (!absl::SimpleAtod(document::DecimalToString(value.AsDecimal128()), &number)) number = NAN;
  } else if (value.IsNumber()) {
    number = static_cast<double>(value.AsInt64());
  } else {
    return WrongType(value, "a number");
  }
  if (column.kind == Kind::kFloat) number = static_cast<float>(number);
  if (!std::isfinite(number)) return InvalidArgument("expected a finite number that fits ", column.type);
  return TextOfDouble(number);
}

// The server keeps the labels of a SET in the order of their definition.
absl::StatusOr<std::string> CellOfSet(const Column& column, ValueView value) {
  if (value.type() != Type::kArray) return WrongType(value, "an array of strings");
  std::vector<std::string> labels;
  for (const document::Field& element : document::Fields(value.AsDocument())) {
    if (element.value.type() != Type::kString) return WrongType(element.value, "strings in the array");
    if (element.value.AsString().find(',') != std::string::npos) return Unfit(element.value.AsString(), "no comma");
    labels.emplace_back(element.value.AsString());
  }
  const auto place = [&](const std::string& label) {
    return std::find(column.labels.begin(), column.labels.end(), label);
  };
  std::stable_sort(labels.begin(), labels.end(), [&](const auto& a, const auto& b) { return place(a) < place(b); });
  labels.erase(std::unique(labels.begin(), labels.end()), labels.end());
  return Joined(labels, ",");
}

bool IsPlainNumber(std::string_view text) {
  double ignored = 0;
  return text.find_first_not_of("0123456789+-.e") == std::string_view::npos && absl::SimpleAtod(ToAbsl(text), &ignored);
}

}  // namespace

absl::StatusOr<Form> NaturalForm(const Column& column) {
  if (column.is_flag) return Form::kBool;
  switch (column.kind) {
    case Kind::kInteger:
      return column.size + (column.is_unsigned ? 1 : 0) > 4 ? Form::kInt64 : Form::kInt32;
    case Kind::kYear:
      return Form::kInt32;
    case Kind::kBit:
      return Form::kInt64;
    case Kind::kDecimal:
      return column.size > kDecimalDigits ? Form::kString : Form::kDecimal;
    case Kind::kFloat:
    case Kind::kDouble:
      return Form::kDouble;
    case Kind::kDate:
    case Kind::kDateTime:
    case Kind::kTimestamp:
      return Form::kDate;
    case Kind::kSet:
      return Form::kStrings;
    case Kind::kBinary:
      return Form::kBinary;
    case Kind::kUuid:
      return Form::kUuid;
    case Kind::kJson:
    case Kind::kSpatial:
      return Form::kJson;
    case Kind::kUnknown:
      return InvalidArgument("Terrane has no type for ", column.type, ". Drop the column in the mapping");
    default:
      return Form::kString;
  }
}

absl::StatusOr<Form> NamedForm(const Column& column, std::string_view name) {
  TERRANE_RETURN_IF_ERROR(NaturalForm(column).status());
  std::vector<std::pair<std::string, Form>> forms = {{"string", Form::kString}};
  if (IsWhole(column.kind))
    forms.insert(forms.end(), {{"bool", Form::kBool}, {"int", Form::kInt32}, {"long", Form::kInt64}});
  if (column.kind == Kind::kDecimal) forms.emplace_back("decimal", Form::kDecimal);
  if (column.kind == Kind::kText) forms.emplace_back("json", Form::kJson);
  if (column.kind == Kind::kBinary && column.is_padded && column.size == 16) forms.emplace_back("uuid", Form::kUuid);
  std::vector<std::string> names;
  for (const auto& [known, form] : forms) {
    if (known == name) return form;
    names.push_back(known);
  }
  return InvalidArgument(column.type, " cannot become \"", name, "\". Types: ", Joined(names, ", "));
}

absl::StatusOr<MaybeValue> ValueOfCell(const Member& member, std::string_view cell) {
  switch (member.form) {
    case Form::kBool:
      if (cell != "0" && cell != "1") return Unfit(cell, "0 or 1 (or give the field the type \"int\")");
      return MaybeValue(Value::Bool(cell == "1"));
    case Form::kInt32:
      if (int32_t number = 0; absl::SimpleAtoi(ToAbsl(cell), &number)) return MaybeValue(Value::Int32(number));
      return Unfit(cell, "a whole number of 32 bits");
    case Form::kInt64:
      if (int64_t number = 0; absl::SimpleAtoi(ToAbsl(cell), &number)) return MaybeValue(Value::Int64(number));
      if (uint64_t number = 0; !absl::SimpleAtoi(ToAbsl(cell), &number)) return Unfit(cell, "a whole number");
      [[fallthrough]];
    case Form::kDecimal:
      if (const auto number = document::DecimalFromString(cell)) return MaybeValue(Value::Decimal(*number));
      return Unfit(cell, "a number of at most 34 digits");
    case Form::kDouble:
      if (double number = 0; absl::SimpleAtod(ToAbsl(cell), &number)) return MaybeValue(Value::Double(number));
      return Unfit(cell, "a number");
    case Form::kDate:
      return DateOfCell(member, cell);
    case Form::kString:
      return document::IsUtf8(cell) ? absl::StatusOr<MaybeValue>(Value::String(cell)) : Unfit(cell, "UTF-8");
    case Form::kStrings: {
      document::ArrayBuilder labels;
      for (const absl::string_view label : absl::StrSplit(ToAbsl(cell), ',', absl::SkipEmpty()))
        labels.Add(FromAbsl(label));
      return MaybeValue(Value::Array(labels.Finish()));
    }
    case Form::kBinary:
      return MaybeValue(Value::Binary(cell));
    case Form::kUuid: {
      if (member.column.kind == Kind::kBinary) return MaybeValue(Value::Binary(cell, kUuidSubtype));
      const std::string hex = absl::StrReplaceAll(ToAbsl(cell), {{"-", ""}});
      if (hex.size() != 32 || !std::all_of(hex.begin(), hex.end(), absl::ascii_isxdigit)) return Unfit(cell, "a UUID");
      return MaybeValue(Value::Binary(BytesOfHex(hex), kUuidSubtype));
    }
    case Form::kJson:
      break;
  }
  TERRANE_ASSIGN_OR_RETURN(Value value, ValueOfJson(cell));
  return MaybeValue(std::move(value));
}

absl::StatusOr<std::string> CellOfValue(const Member& member, ValueView value) {
  const Column& column = member.column;
  switch (member.form) {
    case Form::kBool:
      if (value.type() != Type::kBool) return WrongType(value, "true or false");
      return value.AsBool() ? "1" : "0";
    case Form::kInt32:
    case Form::kInt64:
      return CellOfWhole(value);
    case Form::kDecimal:
      return FixedPoint(value, column.scale);
    case Form::kDouble:
      return CellOfDouble(column, value);
    case Form::kDate:
      return CellOfDate(member, value);
    case Form::kString: {
      if (value.type() != Type::kString) return WrongType(value, "a string");
      std::string cell(value.AsString());
      if (column.kind == Kind::kText && column.is_padded) cell.erase(cell.find_last_not_of(' ') + 1);
      // The server would take "2" for the second label.
      const bool is_label = std::find(column.labels.begin(), column.labels.end(), cell) != column.labels.end();
      if (column.kind == Kind::kEnum && !is_label && IsPlainNumber(cell)) return Unfit(cell, "a label of the ENUM");
      return cell;
    }
    case Form::kStrings:
      return CellOfSet(column, value);
    case Form::kBinary:
    case Form::kUuid: {
      if (value.type() != Type::kBinary) return WrongType(value, "binary data");
      std::string cell(value.AsBinary());
      if (member.form == Form::kUuid && cell.size() != 16) return InvalidArgument("expected a UUID of 16 bytes");
      if (column.is_padded && std::ssize(cell) < column.size) cell.resize(column.size);
      return column.kind == Kind::kUuid ? TextOfUuid(cell) : cell;
    }
    case Form::kJson:
      break;
  }
  return JsonOfValue(value);
}

std::string SelectExpression(const Member& member, std::string_view alias) {
  const std::string name = StrCat(alias, ".", QuoteName(member.column.name));
  if (member.utf8_bytes) return StrCat("CAST(", name, " AS BINARY)");
  if (member.column.kind == Kind::kBit) return StrCat("CAST(", name, " AS UNSIGNED)");
  // The server prints only six digits of a FLOAT. A sum is a DOUBLE, also in versions without CAST(... AS DOUBLE).
  if (member.column.kind == Kind::kFloat) return StrCat("(", name, " + 0e0)");
  return member.column.kind == Kind::kSpatial ? StrCat("ST_AsGeoJSON(", name, ")") : name;
}

std::string StoredLiteral(const Member& member, const Cell& cell) {
  const Column& column = member.column;
  if (!cell) return "NULL";
  if (column.kind == Kind::kBinary || column.kind == Kind::kUnknown) return BytesLiteral(*cell);
  if (member.utf8_bytes) return StrCat("CONVERT(", BytesLiteral(*cell), " USING ", QuoteName(column.charset), ")");
  if (column.kind == Kind::kSpatial)
    return StrCat("ST_GeomFromGeoJSON(", TextLiteral(*cell), ", 1, ", column.srid, ")");
  if (column.type == "json") {  // MariaDB's is text, and keeps all digits
    const absl::StatusOr<Value> value = ValueOfJson(*cell);
    if (const std::string exact = value.ok() ? ExactJsonExpression(*value) : ""; !exact.empty())
      return StrCat("CAST(", exact, " AS JSON)");
  }
  // The server compares text with a large number as a double, which is not exact.
  if ((IsWhole(column.kind) || column.kind == Kind::kDecimal) && IsPlainNumber(*cell)) return *cell;
  return TextLiteral(*cell);
}

std::string ComparedLiteral(const Member& member, const std::string& cell) {
  const Column& column = member.column;
  if (column.kind == Kind::kEnum) {
    // The server orders an ENUM by the numbers of its labels, but compares it with text as text.
    const auto found = std::find(column.labels.begin(), column.labels.end(), cell);
    return StrCat(found == column.labels.end() ? 0 : found - column.labels.begin() + 1);
  }
  std::string literal = StoredLiteral(member, cell);
  if (column.kind != Kind::kText || column.charset == "utf8mb4") return literal;
  return StrCat("CONVERT(", literal, " USING ", QuoteName(column.charset), ") COLLATE ", QuoteName(column.collation));
}

std::string TextOfUuid(std::string_view bytes) {
  std::string text = absl::BytesToHexString(ToAbsl(bytes));
  for (const size_t at : {20, 16, 12, 8}) text.insert(at, "-");
  return text;
}

}  // namespace terrane::relational
