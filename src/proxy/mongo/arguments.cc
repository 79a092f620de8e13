#include "proxy/mongo/arguments.h"

#include <algorithm>
#include <cmath>

#include "document/extended_json.h"
#include "proxy/mongo/protocol/wire.h"

namespace terrane::mongo {
namespace {

constexpr size_t kMostArguments = 100;

}  // namespace

Arguments::Arguments(std::string_view owner, std::string_view bson) : owner_(owner) {
  for (const Field& field : Fields(bson)) {
    if (entries_.size() == kMostArguments) {
      Fail(Error(Code::kBadValue, owner_, " has more than ", kMostArguments, " fields"));
      return;
    }
    if (field.value.type() != Type::kNull && field.value.type() != Type::kUndefined)
      entries_.push_back({field.name, field.value});
  }
}

std::optional<ValueView> Arguments::Any(std::string_view name) {
  for (Entry& entry : entries_) {
    if (entry.name != name) continue;
    entry.read = true;
    return entry.value;
  }
  return std::nullopt;
}

void Arguments::WrongType(std::string_view name, ValueView value, std::string_view expected) {
  Fail(Error(Code::kTypeMismatch, "field '", owner_, ".", name, "' is of type ", document::TypeName(value.type()),
             "; expected ", expected));
}

std::optional<ValueView> Arguments::OfType(std::string_view name, Type type) {
  const std::optional<ValueView> value = Any(name);
  if (!value || value->type() == type) return value;
  WrongType(name, *value, document::TypeName(type));
  return std::nullopt;
}

bool Arguments::Flag(std::string_view name, bool otherwise) {
  const std::optional<ValueView> value = Any(name);
  if (!value) return otherwise;
  if (value->type() == Type::kBool) return value->AsBool();
  if (value->IsNumber()) return value->ToInt64() != 0;
  WrongType(name, *value, "bool");
  return otherwise;
}

std::optional<int64_t> Arguments::Count(std::string_view name) {
  // No count is larger, and the sum of two does not overflow.
  constexpr int64_t kEndless = int64_t{1} << 61;
  const std::optional<ValueView> value = Any(name);
  if (!value) return std::nullopt;
  if (value->type() == Type::kDouble && value->AsDouble() >= 0) {
    return static_cast<int64_t>(std::min(value->AsDouble(), static_cast<double>(kEndless)));
  }
  if (const std::optional<int64_t> count = value->ToInt64(); count >= 0) return std::min(*count, kEndless);
  if (value->IsNumber()) {
    Fail(Error(Code::kBadValue, "field '", owner_, ".", name, "' is ", document::ToRelaxedJson(*value),
               "; expected a whole number, 0 or greater"));
  } else {
    WrongType(name, *value, "a number");
  }
  return std::nullopt;
}

std::optional<int64_t> Arguments::Truncated(std::string_view name) {
  const std::optional<ValueView> given = Any(name);
  if (!given || !given->IsNumber()) return Count(name);
  if (const std::optional<int64_t> whole = given->ToInt64()) return whole;
  constexpr double kBeyondAllLimits = 1e18;
  const double number = given->type() == Type::kDouble
                            ? given->AsDouble()
                            : std::strtod(document::DecimalToString(given->AsDecimal128()).c_str(), nullptr);
  return std::isnan(number) ? 0 : static_cast<int64_t>(std::clamp(number, -kBeyondAllLimits, kBeyondAllLimits));
}

std::string_view Arguments::Text(std::string_view name) {
  const std::optional<ValueView> value = OfType(name, Type::kString);
  return value ? value->AsString() : std::string_view();
}

std::string_view Arguments::Document(std::string_view name) {
  const std::optional<ValueView> value = OfType(name, Type::kDocument);
  return value && value->AsDocument() != kEmptyDocument ? value->AsDocument() : std::string_view();
}

std::string_view Arguments::Array(std::string_view name) {
  const std::optional<ValueView> value = OfType(name, Type::kArray);
  return value ? value->AsDocument() : std::string_view();
}

std::vector<std::string_view> Arguments::DocumentList(std::string_view name) {
  std::vector<std::string_view> documents;
  for (const Field& element : Fields(Array(name))) {
    if (element.value.type() != Type::kDocument) WrongType(StrCat(name, ".", element.name), element.value, "object");
    if (documents.size() == kMaxStatements)
      Fail(Error(Code::kInvalidLength, name, " has more than ", kMaxStatements, " elements"));
    if (!status_.ok()) return {};
    documents.push_back(element.value.AsDocument());
  }
  return documents;
}

void Arguments::Require(std::string_view name) {
  if (!Any(name)) Fail(Error(Code::kMissingField, "field '", owner_, ".", name, "' is missing, but required"));
}

void Arguments::Ignore(std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) Any(name);
}

bool Arguments::IsSet(std::string_view name) {
  const std::optional<ValueView> value = Any(name);
  if (!value || value->type() == Type::kBool) return value && value->AsBool();
  return !value->IsContainer() || value->AsDocument() != kEmptyDocument;
}

void Arguments::Refuse(std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) {
    if (IsSet(name)) Fail(Error(Code::kNotImplemented, "option '", name, "' of ", owner_, " is not supported"));
  }
}

void Arguments::RefuseCollation() {
  const std::optional<ValueView> locale = FindDirect(Document("collation"), "locale");
  if (!locale || !document::Equal(*locale, Value::String("simple"))) Refuse({"collation"});
}

absl::Status Arguments::Finish() const {
  TERRANE_RETURN_IF_ERROR(status_);
  for (const Entry& entry : entries_) {
    if (!entry.read)
      return Error(Code::kUnknownField, "field '", owner_, ".", entry.name, "' is unknown, or appears twice");
  }
  return absl::OkStatus();
}

}  // namespace terrane::mongo
