#include "tools/formats/csv_types.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <ctime>
#include <limits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/json/json_dates.h"

namespace terrane::formats {
namespace {

using document::Type;
using document::Value;
using document::ValueView;
using Kind = ColumnType::Kind;

constexpr std::pair<std::string_view, Kind> kNames[] = {
    {"string", Kind::kString}, {"text", Kind::kText},         {"number", Kind::kNumber},   {"int", Kind::kInt},
    {"long", Kind::kLong},     {"double", Kind::kDouble},     {"decimal", Kind::kDecimal}, {"bool", Kind::kBool},
    {"date", Kind::kDate},     {"objectId", Kind::kObjectId}, {"json", Kind::kJson},
};
constexpr std::string_view kOrNull = "|null";
constexpr std::string_view kNull = "null";
constexpr std::string_view kFormulaBegins = "=+-@\t\r";
constexpr std::string_view kObjectIdBegin = "ObjectId(";
constexpr size_t kObjectIdDigits = 24;

bool LooksLikeFormula(std::string_view text) {
  return !text.empty() && kFormulaBegins.find(text[0]) != std::string_view::npos;
}

bool IsDigits(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](char c) { return absl::ascii_isdigit(c); });
}

// Removes the thousands separators from the digits before the decimal point. False: one of them is in a wrong place.
bool RemoveGroups(char group, std::string* digits) {
  size_t at = digits->find(group);
  if (at == std::string::npos) return true;
  if (at == 0 || at > 3) return false;
  for (; at < digits->size(); at += 3) {
    if ((*digits)[at] != group || digits->size() < at + 4) return false;
    digits->erase(at, 1);
  }
  return true;
}

// Returns the number as JSON writes it, but perhaps with leading zeros. nullopt: it is not a number, or it can be read
// in two ways.
std::optional<std::string> PlainNumber(std::string_view text, bool decimal_comma) {
  const char point = decimal_comma ? ',' : '.';
  const char group = decimal_comma ? '.' : ',';
  std::string number;
  if (text.starts_with('-') || text.starts_with('+')) {
    if (text[0] == '-') number = "-";
    text.remove_prefix(1);
  }
  const size_t exponent_at = std::min(text.find_first_of("eE"), text.size());
  std::string_view exponent = text.substr(exponent_at);
  text = text.substr(0, exponent_at);
  const size_t point_at = std::min(text.find(point), text.size());
  std::string whole(text.substr(0, point_at));
  const std::string_view fraction = text.substr(point_at);
  // 1,234 may mean 1234 or 1.234, so it is refused. With `decimal_comma` the user has said what 1.234 means.
  if (!decimal_comma && fraction.empty() && std::count(whole.begin(), whole.end(), group) == 1) return std::nullopt;
  if (whole.empty() && fraction.size() > 1) whole = "0";  // .5
  if (!RemoveGroups(group, &whole) || !IsDigits(whole)) return std::nullopt;
  number += whole;
  if (!fraction.empty()) {
    if (!IsDigits(fraction.substr(1))) return std::nullopt;
    number.append(".").append(fraction.substr(1));
  }
  if (!exponent.empty()) {
    std::string_view digits = exponent.substr(1);
    if (digits.starts_with('-') || digits.starts_with('+')) digits.remove_prefix(1);
    if (!IsDigits(digits)) return std::nullopt;
    number.append(exponent);
  }
  return number;
}

// Whether the cell is surely meant as a number, so that its column can be guessed to contain numbers. Article numbers
// such as 0012 and 12E5 are text.
bool IsSurelyNumber(std::string_view text) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  if (text.starts_with('+') || (digits.size() > 1 && digits[0] == '0' && absl::ascii_isdigit(digits[1]))) return false;
  return text.find('E') == std::string_view::npos || text.find_first_of(".,+-") != std::string_view::npos;
}

std::optional<Value> ReadNumber(std::string_view text, Kind kind, bool decimal_comma) {
  if (kind == Kind::kDouble || kind == Kind::kDecimal) {
    if (text == "NaN" || text == "Infinity" || text == "-Infinity") {
      if (kind == Kind::kDecimal) return Value::Decimal(*document::DecimalFromString(text));
      if (text == "NaN") return Value::Double(std::numeric_limits<double>::quiet_NaN());
      return Value::Double(text[0] == '-' ? -std::numeric_limits<double>::infinity()
                                          : std::numeric_limits<double>::infinity());
    }
  }
  if (kind == Kind::kNumber && !IsSurelyNumber(text)) return std::nullopt;
  const std::optional<std::string> number = PlainNumber(text, decimal_comma);
  if (!number) return std::nullopt;
  if (kind == Kind::kDecimal) {
    const std::optional<document::Decimal128> decimal = document::DecimalFromString(*number);
    return decimal ? std::optional(Value::Decimal(*decimal)) : std::nullopt;
  }
  if (kind != Kind::kDouble && number->find_first_of(".eE") == std::string::npos) {
    int64_t whole = 0;
    if (!absl::SimpleAtoi(*number, &whole)) return std::nullopt;
    const bool is_int = std::in_range<int32_t>(whole);
    if (kind == Kind::kInt && !is_int) return std::nullopt;
    return kind == Kind::kLong || !is_int ? Value::Int64(whole) : Value::Int32(static_cast<int32_t>(whole));
  }
  double value = 0;
  if (kind == Kind::kInt || kind == Kind::kLong || !absl::SimpleAtod(*number, &value) || std::isinf(value)) {
    return std::nullopt;
  }
  return Value::Double(value);
}

bool HasAny(std::string_view format, std::initializer_list<std::string_view> directives) {
  return std::ranges::any_of(directives, [format](std::string_view one) { return format.find(one) != format.npos; });
}

// Abseil reads %Z, %j and ISO weeks but ignores them, and its %Y takes all digits that follow.
absl::StatusOr<absl::Time> ReadTimeIn(const std::string& format, std::string_view text) {
  const bool has_day = HasAny(format, {"%d", "%e", "%D", "%F", "%c", "%x", "%s"});
  if (!has_day && HasAny(format, {"%G", "%g", "%V"}))
    return InvalidArgument("date(", format, "): ISO weeks are not supported");
  const bool has_offset = HasAny(format, {"%z", "%Ez", "%E*z", "%s"});
  for (const char* const zone : {"UTC", "GMT", "Z"}) {
    const std::string exact = absl::StrReplaceAll(format, {{"%%", "%%"},
                                                           {"%Y%m", "%E4Y%m"},
                                                           {"%Y%j", "%E4Y%j"},
                                                           {"%Y%d", "%E4Y%d"},
                                                           {"%Y%H", "%E4Y%H"},
                                                           {"%Z", has_offset ? "%Z" : zone}});
    absl::Time time;
    if (!absl::ParseTime(exact, ToAbsl(text), &time, nullptr)) continue;
    if (has_day || !HasAny(format, {"%j"})) return time;
    std::tm fields{};
    if (strptime(std::string(text).c_str(), format.c_str(), &fields) != nullptr)
      return time + absl::Hours(24) * fields.tm_yday;
  }
  return InvalidArgument("not a date like ", format,
                         HasAny(format, {"%Z"}) && !has_offset ? ", with UTC or GMT as %Z" : "");
}

absl::StatusOr<Value> ReadDate(std::string_view text, const std::string& format) {
  if (format.empty()) {
    // Other programs write a space instead of the T, and leave out the time zone if they mean UTC.
    absl::StatusOr<int64_t> ms = document::ParseIsoDate(text);
    if (!ms.ok()) ms = document::ParseIsoDate(StrCat(text, "Z"));
    if (!ms.ok()) return document::ParseIsoDate(text).status();
    return Value::Date(*ms);
  }
  TERRANE_ASSIGN_OR_RETURN(const absl::Time time, ReadTimeIn(format, text));
  return Value::Date(absl::ToUnixMillis(time));
}

std::optional<Value> ReadObjectId(std::string_view text) {
  if (text.starts_with(kObjectIdBegin) && text.ends_with(')')) {
    text = text.substr(kObjectIdBegin.size(), text.size() - kObjectIdBegin.size() - 1);
    if (text.size() > 2 && text.front() == '"' && text.back() == '"') text = text.substr(1, text.size() - 2);
  }
  const bool is_id = text.size() == kObjectIdDigits &&
                     std::all_of(text.begin(), text.end(), [](char c) { return absl::ascii_isxdigit(c); });
  return is_id ? std::optional(Value::ObjectId(BytesOfHex(text))) : std::nullopt;
}

std::string NumberText(double value, bool decimal_comma) {
  char buffer[32];
  std::string text(buffer, std::to_chars(buffer, buffer + sizeof buffer, value).ptr);
  if (text.find_first_of(".e") == std::string::npos) text += ".0";
  if (decimal_comma) std::replace(text.begin(), text.end(), '.', ',');
  return text;
}

std::optional<std::string> TextOf(ValueView value, Kind kind, bool decimal_comma) {
  const Type type = value.type();
  switch (kind) {
    case Kind::kString:
    case Kind::kText:
      // Other programs do not take a file with NUL bytes for text.
      if (type != Type::kString || value.AsString().find('\0') != std::string_view::npos) return std::nullopt;
      return kind == Kind::kText ? WithApostrophe(value.AsString()) : std::string(value.AsString());
    case Kind::kInt:
    case Kind::kLong:
      if (type != (kind == Kind::kInt ? Type::kInt32 : Type::kInt64)) return std::nullopt;
      return StrCat(value.AsInt64());
    case Kind::kNumber:
      if (type == Type::kInt32 || (type == Type::kInt64 && !std::in_range<int32_t>(value.AsInt64()))) {
        return StrCat(value.AsInt64());
      }
      if (type != Type::kDouble || !std::isfinite(value.AsDouble())) return std::nullopt;
      return NumberText(value.AsDouble(), decimal_comma);
    case Kind::kDouble:
      if (type != Type::kDouble) return std::nullopt;
      if (std::isnan(value.AsDouble())) return "NaN";
      if (std::isinf(value.AsDouble())) return value.AsDouble() < 0 ? "-Infinity" : "Infinity";
      return NumberText(value.AsDouble(), decimal_comma);
    case Kind::kDecimal: {
      if (type != Type::kDecimal128) return std::nullopt;
      std::string text = document::DecimalToString(value.AsDecimal128());
      if (document::DecimalFromString(text) != value.AsDecimal128()) return std::nullopt;
      if (decimal_comma) std::replace(text.begin(), text.end(), '.', ',');
      return text;
    }
    case Kind::kBool:
      if (type != Type::kBool) return std::nullopt;
      return value.AsBool() ? "true" : "false";
    case Kind::kDate: {
      if (type != Type::kDate) return std::nullopt;
      const std::string text =
          absl::FormatTime("%E4Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(value.AsDateMs()), absl::UTCTimeZone());
      const absl::StatusOr<int64_t> again = document::ParseIsoDate(text);
      return again.ok() && *again == value.AsDateMs() ? std::optional(text) : std::nullopt;
    }
    case Kind::kObjectId:
      if (type != Type::kObjectId) return std::nullopt;
      return absl::BytesToHexString(ToAbsl(value.AsObjectId()));
    case Kind::kJson:
      return document::ToCanonicalJson(value);
  }
  return std::nullopt;
}

bool IsText(Kind kind) {
  return kind == Kind::kString || kind == Kind::kText;
}

}  // namespace

std::optional<ColumnType> ColumnType::Parse(std::string_view text) {
  ColumnType type;
  if (text.starts_with("date(") && text.ends_with(')')) {
    type.kind = Kind::kDate;
    type.date_format = text.substr(5, text.size() - 6);
    return type.date_format.find('%') == std::string::npos ? std::nullopt : std::optional(type);
  }
  if (text.ends_with(kOrNull)) {
    type.or_null = true;
    text.remove_suffix(kOrNull.size());
  }
  const auto* const named =
      std::find_if(std::begin(kNames), std::end(kNames), [&](const auto& n) { return n.first == text; });
  if (named == std::end(kNames)) return std::nullopt;
  type.kind = named->second;
  if (type.or_null && !IsText(type.kind)) return std::nullopt;
  return type;
}

std::string ColumnType::ToString() const {
  if (!date_format.empty()) return StrCat("date(", date_format, ")");
  const auto* const named =
      std::find_if(std::begin(kNames), std::end(kNames), [this](const auto& n) { return n.second == kind; });
  return StrCat(named->first, or_null ? kOrNull : "");
}

absl::StatusOr<std::optional<Value>> ReadCell(const CsvCell& cell, const ColumnType& type, bool decimal_comma) {
  if (IsText(type.kind)) {
    if (cell.text.empty() && !cell.quoted) return std::nullopt;
    if (type.or_null && cell.text == kNull && !cell.quoted) return Value::Null();
    return Value::String(type.kind == Kind::kText ? WithoutApostrophe(cell.text) : cell.text);
  }
  const std::string_view text = FromAbsl(absl::StripAsciiWhitespace(cell.text));
  if (text.empty()) return std::nullopt;
  if (type.kind != Kind::kJson && text == kNull) return Value::Null();
  std::optional<Value> value;
  switch (type.kind) {
    case Kind::kBool: {
      const std::string lower = absl::AsciiStrToLower(ToAbsl(text));
      if (lower == "true" || lower == "false") value = Value::Bool(lower == "true");
      break;
    }
    case Kind::kDate: {
      absl::StatusOr<Value> date = ReadDate(text, type.date_format);
      if (!date.ok()) return Annotate(date.status(), StrCat("\"", text, "\""));
      return *std::move(date);
    }
    case Kind::kObjectId:
      value = ReadObjectId(text);
      break;
    case Kind::kJson: {
      absl::StatusOr<Value> json = document::ValueFromJson(text);
      if (!json.ok()) return json.status();
      return *std::move(json);
    }
    default:
      value = ReadNumber(text, type.kind, decimal_comma);
  }
  if (value) return value;
  return InvalidArgument("\"", text, "\" is not of type ", type.ToString());
}

std::optional<CsvCell> WriteCell(ValueView value, const ColumnType& type, bool decimal_comma) {
  if (value.type() == Type::kNull && type.kind != Kind::kJson && (type.or_null || !IsText(type.kind))) {
    return CsvCell{std::string(kNull), false};
  }
  std::optional<std::string> text = TextOf(value, type.kind, decimal_comma);
  if (!text) return std::nullopt;
  const bool quoted = IsText(type.kind) && (text->empty() || (type.or_null && *text == kNull));
  return CsvCell{*std::move(text), quoted};
}

std::string WithApostrophe(std::string_view text) {
  const std::string_view rest = text.substr(std::min(text.find_first_not_of('\''), text.size()));
  return StrCat(LooksLikeFormula(rest) ? "'" : "", text);
}

std::string_view WithoutApostrophe(std::string_view text) {
  const std::string_view rest = text.substr(std::min(text.find_first_not_of('\''), text.size()));
  return text.starts_with('\'') && LooksLikeFormula(rest) ? text.substr(1) : text;
}

}  // namespace terrane::formats
