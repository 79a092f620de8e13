#include "tools/relational/json_values.h"

#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <vector>

#include "absl/strings/numbers.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/limits.h"
#include "document/utf8.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

using document::Type;
using document::Value;
using document::ValueView;

// The document and an embedded row lie around the value.
constexpr size_t kDeepestJson = document::kMaxStrictNesting - 3;

class JsonHandler : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, JsonHandler> {
 public:
  bool Null() { return Add(Value::Null()); }
  bool Bool(bool value) { return Add(Value::Bool(value)); }
  bool RawNumber(const char* begin, rapidjson::SizeType size, bool /*copy*/) {
    const std::string_view text(begin, size);
    if (int32_t small = 0; absl::SimpleAtoi(ToAbsl(text), &small)) return Add(Value::Int32(small));
    if (int64_t large = 0; absl::SimpleAtoi(ToAbsl(text), &large)) return Add(Value::Int64(large));
    if (text.find_first_of(".eE") == std::string_view::npos) {
      if (const auto decimal = document::DecimalFromString(text)) return Add(Value::Decimal(*decimal));
    }
    double number = 0;
    if (!absl::SimpleAtod(ToAbsl(text), &number) || !std::isfinite(number)) return Refuse("a number is too large");
    return Add(Value::Double(number));
  }
  bool String(const char* begin, rapidjson::SizeType size, bool /*copy*/) {
    return document::IsUtf8({begin, size}) ? Add(Value::String({begin, size})) : Refuse("a string is not UTF-8");
  }
  bool Key(const char* begin, rapidjson::SizeType size, bool /*copy*/) {
    open_.back().name.assign(begin, size);
    return open_.back().name.find('\0') == std::string::npos || Refuse("a name contains NUL");
  }
  bool StartObject() { return Open(Type::kDocument); }
  bool StartArray() { return Open(Type::kArray); }
  bool EndObject(rapidjson::SizeType /*count*/) { return Close(); }
  bool EndArray(rapidjson::SizeType /*count*/) { return Close(); }

  const Value& result() const { return result_; }
  const char* refusal() const { return refusal_; }

 private:
  struct Container {
    Type type;
    document::Builder fields;
    std::string name;
    int size = 0;
  };

  bool Refuse(const char* why) {
    refusal_ = why;
    return false;
  }
  bool Open(Type type) {
    open_.push_back({type});
    return open_.size() <= kDeepestJson || Refuse("it is nested too deeply");
  }
  bool Close() {
    Value value(open_.back().type, open_.back().fields.Finish());
    open_.pop_back();
    return Add(std::move(value));
  }
  bool Add(Value value) {
    if (open_.empty()) {
      result_ = std::move(value);
    } else {
      Container& last = open_.back();
      last.fields.Append(last.type == Type::kArray ? std::to_string(last.size++) : last.name, value);
    }
    return true;
  }

  std::vector<Container> open_;
  Value result_;
  const char* refusal_ = nullptr;
};

absl::Status AppendJson(ValueView value, std::string* json) {
  if (value.IsContainer()) {
    const bool is_array = value.type() == Type::kArray;
    *json += is_array ? '[' : '{';
    const size_t start = json->size();
    for (const document::Field& field : document::Fields(value.AsDocument())) {
      if (json->size() > start) *json += ", ";
      if (!is_array) StrAppend(json, document::ToRelaxedJson(Value::String(field.name)), ": ");
      TERRANE_RETURN_IF_ERROR(AppendJson(field.value, json));
    }
    *json += is_array ? ']' : '}';
  } else if (value.type() == Type::kDouble || value.type() == Type::kDecimal128) {
    const bool is_double = value.type() == Type::kDouble;
    const std::string text =
        is_double ? TextOfDouble(value.AsDouble()) : document::DecimalToString(value.AsDecimal128());
    if (text.find_first_of("nN") != std::string::npos) return InvalidArgument("JSON has no number ", text);
    StrAppend(json, text, is_double && text.find_first_of(".e") == std::string::npos ? ".0" : "");
  } else if (value.IsNumber()) {
    StrAppend(json, value.AsInt64());
  } else if (value.type() == Type::kString || value.type() == Type::kBool || value.type() == Type::kNull) {
    *json += document::ToRelaxedJson(value);
  } else {
    return InvalidArgument("JSON has no values of type ", document::TypeName(value.type()));
  }
  return absl::OkStatus();
}

std::vector<document::Field> FieldsByName(ValueView container) {
  std::vector<document::Field> fields;
  for (const document::Field& field : document::Fields(container.AsDocument())) fields.push_back(field);
  std::stable_sort(fields.begin(), fields.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  return fields;
}

}  // namespace

absl::StatusOr<Value> ValueOfJson(std::string_view json) {
  rapidjson::MemoryStream stream(json.data(), json.size());
  JsonHandler handler;
  const rapidjson::ParseResult parsed =
      rapidjson::Reader().Parse<rapidjson::kParseNumbersAsStringsFlag>(stream, handler);
  if (!parsed.IsError()) return handler.result();
  return InvalidArgument("the JSON cannot be read at byte ", parsed.Offset(), ": ",
                         handler.refusal() != nullptr ? handler.refusal() : rapidjson::GetParseError_En(parsed.Code()));
}

absl::StatusOr<std::string> JsonOfValue(ValueView value) {
  std::string json;
  TERRANE_RETURN_IF_ERROR(AppendJson(value, &json));
  return json;
}

bool EqualAsJson(ValueView a, ValueView b) {
  if (!a.IsContainer() || a.type() != b.type()) return document::Equal(a, b);
  const std::vector<document::Field> left = FieldsByName(a), right = FieldsByName(b);
  return std::equal(left.begin(), left.end(), right.begin(), right.end(),
                    [](const auto& x, const auto& y) { return x.name == y.name && EqualAsJson(x.value, y.value); });
}

std::string TextOfDouble(double number) {
  char text[32];
  return {text, std::to_chars(text, text + sizeof text, number).ptr};
}

std::string ExactJsonExpression(ValueView value) {
  if (value.type() == Type::kDouble) {
    const std::string text = TextOfDouble(value.AsDouble());
    return text.find('e') == std::string::npos ? text + "e0" : text;
  }
  if (!value.IsContainer()) return "";
  std::vector<std::string> exact;
  for (const document::Field& field : document::Fields(value.AsDocument()))
    exact.push_back(ExactJsonExpression(field.value));
  if (std::ranges::all_of(exact, [](const std::string& one) { return one.empty(); })) return "";
  auto part = exact.begin();
  for (const document::Field& field : document::Fields(value.AsDocument())) {
    if (part->empty()) *part = StrCat("CAST(", TextLiteral(JsonOfValue(field.value).value_or("")), " AS JSON)");
    if (value.type() == Type::kDocument) *part = StrCat(TextLiteral(field.name), ", ", *part);
    ++part;
  }
  return StrCat(value.type() == Type::kArray ? "JSON_ARRAY(" : "JSON_OBJECT(", Joined(exact, ", "), ")");
}

}  // namespace terrane::relational
