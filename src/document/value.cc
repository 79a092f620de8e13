#include "document/value.h"

#include <array>
#include <cmath>

#include "document/bytes.h"
#include "document/element_scan.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

// The part before the first NUL. The whole text if there is none.
std::string_view CString(std::string_view bytes) {
  return bytes.substr(0, bytes.find('\0'));
}

// The text of a string with its length prefix and final NUL.
std::string_view LengthPrefixed(std::string_view bytes) {
  size_t size = LoadLittle<uint32_t>(bytes);
  if (size == 0 || bytes.size() < 4 || size > bytes.size() - 4) return {};
  return bytes.substr(4, size - 1);
}

std::string LengthPrefix(std::string_view text) {
  std::string out;
  out.reserve(sizeof(uint32_t) + text.size() + 1);
  AppendLittle<uint32_t>(static_cast<uint32_t>(text.size() + 1), &out);
  out.append(text);
  out.push_back('\0');
  return out;
}

template <typename T>
std::string Little(T value) {
  return {reinterpret_cast<const char*>(&value), sizeof(value)};
}

}  // namespace

std::string_view TypeName(Type type) {
  switch (type) {
    case Type::kDouble:
      return "double";
    case Type::kString:
      return "string";
    case Type::kDocument:
      return "object";
    case Type::kArray:
      return "array";
    case Type::kBinary:
      return "binData";
    case Type::kUndefined:
      return "undefined";
    case Type::kObjectId:
      return "objectId";
    case Type::kBool:
      return "bool";
    case Type::kDate:
      return "date";
    case Type::kNull:
      return "null";
    case Type::kRegex:
      return "regex";
    case Type::kDbPointer:
      return "dbPointer";
    case Type::kCode:
      return "javascript";
    case Type::kSymbol:
      return "symbol";
    case Type::kCodeWithScope:
      return "javascriptWithScope";
    case Type::kInt32:
      return "int";
    case Type::kTimestamp:
      return "timestamp";
    case Type::kInt64:
      return "long";
    case Type::kDecimal128:
      return "decimal";
    case Type::kMaxKey:
      return "maxKey";
    case Type::kMinKey:
      return "minKey";
  }
  return "unknown";
}

void ValueView::Misused(const char* promise) {
  BreakPromise(promise);
}

Decimal128 ValueView::AsDecimal128() const {
  Require(type() == Type::kDecimal128, "AsDecimal128 of a decimal");
  return {.high = LoadLittle<uint64_t>(bytes(), 8), .low = LoadLittle<uint64_t>(bytes())};
}

bool ValueView::AsBool() const {
  Require(type() == Type::kBool, "AsBool of a bool");
  return LoadLittle<uint8_t>(bytes()) != 0;
}

int64_t ValueView::AsDateMs() const {
  Require(type() == Type::kDate, "AsDateMs of a date");
  return LoadLittle<int64_t>(bytes());
}

uint64_t ValueView::AsTimestamp() const {
  Require(type() == Type::kTimestamp, "AsTimestamp of a timestamp");
  return LoadLittle<uint64_t>(bytes());
}

std::string_view ValueView::AsString() const {
  Require(type() == Type::kString || type() == Type::kSymbol || type() == Type::kCode, "AsString of a string");
  return LengthPrefixed(bytes());
}

std::string_view ValueView::AsObjectId() const {
  Require(type() == Type::kObjectId, "AsObjectId of an objectId");
  return bytes();
}

std::string_view ValueView::AsBinary() const {
  Require(type() == Type::kBinary, "AsBinary of a binData");
  return bytes().substr(std::min<size_t>(5, bytes().size()));
}

uint8_t ValueView::BinarySubtype() const {
  Require(type() == Type::kBinary, "BinarySubtype of a binData");
  return LoadLittle<uint8_t>(bytes(), 4);
}

std::string_view ValueView::RegexPattern() const {
  Require(type() == Type::kRegex, "RegexPattern of a regex");
  return CString(bytes());
}

std::string_view ValueView::RegexOptions() const {
  return CString(bytes().substr(std::min(RegexPattern().size() + 1, bytes().size())));
}

std::string_view ValueView::DbPointerRef() const {
  Require(type() == Type::kDbPointer, "DbPointerRef of a dbPointer");
  return LengthPrefixed(bytes());
}

std::string_view ValueView::DbPointerId() const {
  Require(type() == Type::kDbPointer, "DbPointerId of a dbPointer");
  return bytes().size() < 12 ? std::string_view() : bytes().substr(bytes().size() - 12);
}

std::string_view ValueView::CodeText() const {
  Require(type() == Type::kCodeWithScope, "CodeText of code with scope");
  return LengthPrefixed(bytes().substr(std::min<size_t>(4, bytes().size())));
}

std::string_view ValueView::CodeScope() const {
  return bytes().substr(std::min(8 + CodeText().size() + 1, bytes().size()));
}

Value Value::Null() {
  return Value();
}
Value Value::Bool(bool value) {
  return {Type::kBool, std::string(1, value ? '\1' : '\0')};
}
Value Value::Int32(int32_t value) {
  return {Type::kInt32, Little(value)};
}
Value Value::Int64(int64_t value) {
  return {Type::kInt64, Little(value)};
}
Value Value::Double(double value) {
  return {Type::kDouble, Little(value)};
}
Value Value::Decimal(Decimal128 value) {
  return {Type::kDecimal128, Little(value.low) + Little(value.high)};
}
Value Value::String(std::string_view value) {
  return {Type::kString, LengthPrefix(value)};
}
Value Value::Date(int64_t ms) {
  return {Type::kDate, Little(ms)};
}
Value Value::Timestamp(uint32_t seconds, uint32_t increment) {
  return {Type::kTimestamp, Little(increment) + Little(seconds)};
}
Value Value::ObjectId(std::string_view twelve_bytes) {
  Require(twelve_bytes.size() == 12, "an ObjectId has 12 bytes");
  return {Type::kObjectId, std::string(twelve_bytes)};
}
Value Value::Binary(std::string_view data, uint8_t subtype) {
  std::string bytes = Little(static_cast<uint32_t>(data.size()));
  bytes.push_back(static_cast<char>(subtype));
  return {Type::kBinary, bytes.append(data)};
}
Value Value::Regex(std::string_view pattern, std::string_view options) {
  Require(pattern.find('\0') == pattern.npos && options.find('\0') == options.npos, "a regex holds no NUL");
  std::string bytes(pattern);
  bytes.push_back('\0');
  bytes.append(options).push_back('\0');
  return {Type::kRegex, std::move(bytes)};
}
Value Value::Document(std::string_view bson) {
  return {Type::kDocument, std::string(bson)};
}
Value Value::Array(std::string_view bson) {
  return {Type::kArray, std::string(bson)};
}
Value Value::MinKey() {
  return {Type::kMinKey, ""};
}
Value Value::MaxKey() {
  return {Type::kMaxKey, ""};
}

namespace {

std::string_view BytesOfElements(std::string_view bson) {
  const size_t size = LoadLittle<uint32_t>(bson);
  return size < 5 || size > bson.size() ? "" : bson.substr(4, size - 5);
}

// Takes the first element from `rest`. False: there is none, or it is cut off.
[[gnu::always_inline]] inline bool TakeElement(std::string_view* rest, Field* field) {
  const size_t name_end = EndOfName(*rest);
  if (name_end >= rest->size()) return false;
  const char* const begin = rest->data();
  const auto type = static_cast<Type>(static_cast<uint8_t>(*begin));
  const std::string_view after(begin + name_end + 1, rest->size() - name_end - 1);
  const size_t size = SizeOfValue(type, after);
  if (size > after.size()) return false;
  *field = {.name = {begin + 1, name_end - 1},
            .value = ValueView(type, {after.data(), size}),
            .element = {begin, name_end + 1 + size}};
  rest->remove_prefix(field->element.size());
  return true;
}

}  // namespace

std::optional<size_t> ValueSize(Type type, std::string_view rest) {
  const size_t size = SizeOfValue(type, rest);
  return size <= rest.size() ? std::optional(size) : std::nullopt;
}

Fields::Iterator Fields::begin() const {
  WorkMeter::Check();
  return Iterator(BytesOfElements(bson_));
}

void Fields::Iterator::Read() {
  done_ = !TakeElement(&rest_, &field_);
}

std::optional<ValueView> FindDirect(std::string_view bson, std::string_view name) {
  Field field;
  for (std::string_view rest = BytesOfElements(bson); TakeElement(&rest, &field);) {
    if (SameName(field.name, name)) return field.value;
  }
  return std::nullopt;
}

std::optional<ValueView> FindField(std::string_view bson, std::string_view path) {
  for (;;) {
    size_t dot = path.find('.');
    std::optional<ValueView> value = FindDirect(bson, path.substr(0, dot));
    if (!value || dot == path.npos) return value;
    if (value->type() != Type::kDocument) return std::nullopt;
    bson = value->AsDocument();
    path.remove_prefix(dot + 1);
  }
}

}  // namespace terrane::document
