#include "document/json/json_wrappers.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>

#include "absl/strings/charconv.h"
#include "absl/strings/escaping.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/json/json_dates.h"

namespace terrane::document {
namespace {

using TokenKind = JsonToken::Kind;

constexpr std::string_view kWrappers[] = {
    "$oid",           "$date",      "$numberInt", "$numberLong",        "$numberDouble",
    "$numberDecimal", "$binary",    "$uuid",      "$regularExpression", "$timestamp",
    "$code",          "$scope",     "$symbol",    "$dbPointer",         "$minKey",
    "$maxKey",        "$undefined",
};

// Wrappers of version 1 with two names. The second one may be missing.
struct Pair {
  std::string_view name;
  std::string_view companion;
};
constexpr Pair kPairs[] = {{"$binary", "$type"}, {"$regex", "$options"}};

// Reads one wrapper object.
class Wrapper {
 public:
  Wrapper(const JsonTokens& json, size_t object, std::string_view name)
      : json_(json), object_(object), members_(MembersOf(json, object)) {
    // Put the member that gives the type first.
    std::stable_partition(members_.begin(), members_.end(),
                          [&](const JsonMember& member) { return member.name == name; });
  }

  absl::StatusOr<Value> Read() {
    std::string_view name = members_[0].name;
    if (name == "$binary" && members_.size() == 2 && members_[1].name == "$type") return ReadOldBinary();
    if (name == "$regex") return ReadOldRegex();
    if (members_.size() != 1) {
      return json_.ErrorAt(Offset(members_[1].name_token),
                           StrCat("'", members_[1].name, "' does not belong in ", name));
    }
    if (name == "$oid") return ReadOid(members_[0].value);
    if (name == "$date") return ReadDate();
    if (name == "$numberInt") return ReadInt32();
    if (name == "$numberLong") return ReadInt64(members_[0].value);
    if (name == "$numberDouble") return ReadDouble();
    if (name == "$numberDecimal") return ReadDecimal();
    if (name == "$binary") return ReadBinary();
    if (name == "$uuid") return ReadUuid();
    if (name == "$regularExpression") return ReadRegex();
    if (name == "$timestamp") return ReadTimestamp();
    if (name == "$dbPointer") return ReadDbPointer();
    if (name == "$symbol" || name == "$code") return ReadText(name == "$symbol" ? Type::kSymbol : Type::kCode);
    if (name == "$minKey" || name == "$maxKey") return ReadKeyEnd(name == "$minKey");
    if (name == "$undefined") return ReadUndefined();
    return json_.ErrorAt(Offset(object_), "$scope needs a $code beside it");
  }

 private:
  const JsonToken& Token(size_t index) const { return json_.tokens()[index]; }
  size_t Offset(size_t index) const { return Token(index).offset; }

  absl::Status Needs(size_t token, std::string_view what) const {
    return json_.ErrorAt(Offset(token), StrCat(members_[0].name, " needs ", what));
  }

  std::optional<std::string_view> String(size_t token) const {
    if (Token(token).kind != TokenKind::kString) return std::nullopt;
    return json_.TextOf(Token(token));
  }

  // The values of these members of the wrapped object. Empty if it has other members, or is not an object.
  std::vector<size_t> Inner(std::initializer_list<std::string_view> names) const {
    if (Token(members_[0].value).kind != TokenKind::kObject) return {};
    std::vector<JsonMember> members = MembersOf(json_, members_[0].value);
    if (members.size() != names.size()) return {};
    std::vector<size_t> values;
    for (std::string_view name : names) {
      auto member = std::find_if(members.begin(), members.end(), [&](const JsonMember& m) { return m.name == name; });
      if (member == members.end()) return {};
      values.push_back(member->value);
    }
    return values;
  }

  template <typename T>
  static std::optional<T> Integer(std::string_view text) {
    T value = 0;
    auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return value;
  }

  // Accepts 17, and also 17.0 and 1.7e1, because some tools write all numbers that way.
  static std::optional<int64_t> WholeNumber(std::string_view text) {
    if (std::optional<int64_t> value = Integer<int64_t>(text)) return value;
    double value = 0;
    absl::from_chars(text.data(), text.data() + text.size(), value);
    bool whole = text.find_first_of(".eE") != text.npos && std::trunc(value) == value && std::fabs(value) < 0x1p63;
    return whole ? std::optional(static_cast<int64_t>(value)) : std::nullopt;
  }

  absl::StatusOr<Value> ReadOid(size_t token) const {
    std::optional<std::string_view> text = String(token);
    bool hex = text && text->size() == 24 && text->find_first_not_of("0123456789abcdefABCDEF") == text->npos;
    if (!hex) return json_.ErrorAt(Offset(token), "$oid needs a string of 24 hex digits");
    return Value::ObjectId(BytesOfHex(*text));
  }

  absl::StatusOr<Value> ReadDate() const {
    size_t token = members_[0].value;
    if (std::vector<size_t> inner = Inner({"$numberLong"}); !inner.empty()) {
      std::optional<std::string_view> text = String(inner[0]);
      std::optional<int64_t> ms = text ? Integer<int64_t>(*text) : std::nullopt;
      if (ms) return Value::Date(*ms);
    }
    if (std::optional<std::string_view> text = String(token)) {
      absl::StatusOr<int64_t> ms = ParseIsoDate(*text);
      if (!ms.ok()) return json_.ErrorAt(Offset(token), StrCat("$date: ", MessageOf(ms.status())));
      return Value::Date(*ms);
    }
    if (Token(token).kind == TokenKind::kNumber) {  // version 1
      std::optional<int64_t> ms = WholeNumber(json_.TextOf(Token(token)));
      if (!ms) return Needs(token, "a whole number of milliseconds since 1970");
      return Value::Date(*ms);
    }
    return Needs(token, R"(a time like "2024-01-31T12:00:00Z" or {"$numberLong": "milliseconds"})");
  }

  absl::StatusOr<Value> ReadInt32() const {
    std::optional<std::string_view> text = String(members_[0].value);
    std::optional<int32_t> value = text ? Integer<int32_t>(*text) : std::nullopt;
    if (!value) return Needs(members_[0].value, "a string with a 32-bit integer");
    return Value::Int32(*value);
  }

  absl::StatusOr<Value> ReadInt64(size_t token) const {
    std::optional<std::string_view> text = String(token);
    std::optional<int64_t> value = text ? Integer<int64_t>(*text) : std::nullopt;
    if (!value) return Needs(token, "a string with a 64-bit integer");
    return Value::Int64(*value);
  }

  absl::StatusOr<Value> ReadDouble() const {
    constexpr double kInfinity = std::numeric_limits<double>::infinity();
    std::optional<std::string_view> text = String(members_[0].value);
    if (text == "NaN") return Value::Double(std::numeric_limits<double>::quiet_NaN());
    if (text == "Infinity") return Value::Double(kInfinity);
    if (text == "-Infinity") return Value::Double(-kInfinity);
    double value = 0;
    bool ok = text && !text->empty() && text->find_first_not_of("+-.0123456789eE") == text->npos;
    if (ok) {
      size_t sign = (*text)[0] == '+' ? 1 : 0;
      const char* end = text->data() + text->size();
      auto result = absl::from_chars(text->data() + sign, end, value);
      ok = result.ptr == end && (result.ec == std::errc() || std::fabs(value) < 1);
    }
    if (!ok) return Needs(members_[0].value, R"(a string with a number, "Infinity", "-Infinity" or "NaN")");
    return Value::Double(value);
  }

  absl::StatusOr<Value> ReadDecimal() const {
    std::optional<std::string_view> text = String(members_[0].value);
    std::optional<Decimal128> value = text ? DecimalFromString(*text) : std::nullopt;
    if (!value) return Needs(members_[0].value, "a string with a decimal number of at most 34 digits");
    return Value::Decimal(*value);
  }

  absl::StatusOr<Value> ReadBinary() const {
    std::vector<size_t> inner = Inner({"base64", "subType"});
    std::optional<std::string_view> data, subtype;
    if (!inner.empty()) {
      data = String(inner[0]);
      subtype = String(inner[1]);
    }
    std::optional<uint8_t> number = subtype ? HexByte(*subtype) : std::nullopt;
    std::string bytes;
    if (!data || !number || !absl::Base64Unescape(ToAbsl(*data), &bytes)) {
      return Needs(members_[0].value, R"({"base64": "..", "subType": "hex"})");
    }
    return Binary(bytes, *number);
  }

  static std::optional<uint8_t> HexByte(std::string_view text) {
    uint8_t value = 0;
    auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
    if (text.size() > 2 || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return value;
  }

  // Subtype 2 repeats the length before the data in BSON, but not in JSON.
  static Value Binary(std::string_view data, uint8_t subtype) {
    if (subtype != kOldBinarySubtype) return Value::Binary(data, subtype);
    std::string bytes;
    AppendLittle(static_cast<uint32_t>(data.size()), &bytes);
    return Value::Binary(bytes.append(data), subtype);
  }

  // Reads {"$binary": "base64", "$type": "hex"}.
  absl::StatusOr<Value> ReadOldBinary() const {
    std::optional<std::string_view> data = String(members_[0].value);
    std::string bytes;
    if (!data || !absl::Base64Unescape(ToAbsl(*data), &bytes)) {
      return Needs(members_[0].value, "a string in base64 beside $type");
    }
    const JsonToken& type = Token(members_[1].value);
    std::optional<uint8_t> subtype;
    if (type.kind == TokenKind::kString) subtype = HexByte(json_.TextOf(type));
    if (type.kind == TokenKind::kNumber) subtype = SubtypeOfNumber(json_.TextOf(type));
    if (!subtype)
      return json_.ErrorAt(Offset(members_[1].value), R"($type beside $binary needs hex digits, like "00")");
    return Binary(bytes, *subtype);
  }

  // Some tools write the subtype as a number, some of them with a sign. 10 to 99 are refused, because they could also
  // be hex digits.
  static std::optional<uint8_t> SubtypeOfNumber(std::string_view text) {
    std::optional<int64_t> number = Integer<int64_t>(text);
    bool clear = number && ((*number >= 0 && *number <= 9) || (*number >= 128 && *number <= 255) ||
                            (*number >= -128 && *number < 0));
    return clear ? std::optional(static_cast<uint8_t>(*number)) : std::nullopt;
  }

  absl::StatusOr<Value> ReadUuid() const {
    std::optional<std::string_view> text = String(members_[0].value);
    std::string hex;
    bool ok = text && text->size() == 36;
    for (size_t i = 0; ok && i < 36; ++i) {
      bool dash = i == 8 || i == 13 || i == 18 || i == 23;
      ok = dash ? (*text)[i] == '-' : std::isxdigit(static_cast<unsigned char>((*text)[i])) != 0;
      if (!dash) hex.push_back((*text)[i]);
    }
    if (!ok) return Needs(members_[0].value, "a string like \"01234567-89ab-cdef-0123-456789abcdef\"");
    return Value::Binary(BytesOfHex(hex), 4);
  }

  absl::StatusOr<Value> ReadRegex() const {
    std::vector<size_t> inner = Inner({"pattern", "options"});
    std::optional<std::string_view> pattern, options;
    if (!inner.empty()) {
      pattern = String(inner[0]);
      options = String(inner[1]);
    }
    if (!pattern || !options || HoldsNul(*pattern) || HoldsNul(*options)) {
      return Needs(members_[0].value, R"({"pattern": "..", "options": ".."} without NUL)");
    }
    return Regex(*pattern, *options);
  }

  static bool HoldsNul(std::string_view text) { return text.find('\0') != text.npos; }

  // BSON requires the options in alphabetical order.
  static Value Regex(std::string_view pattern, std::string_view options) {
    std::string sorted(options);
    std::ranges::sort(sorted);
    return Value::Regex(pattern, sorted);
  }

  // Reads {"$regex": "..", "$options": ".."}.
  absl::StatusOr<Value> ReadOldRegex() const {
    std::optional<std::string_view> pattern = String(members_[0].value);
    std::optional<std::string_view> options = members_.size() == 1 ? "" : String(members_[1].value);
    if (!pattern || !options || HoldsNul(*pattern) || HoldsNul(*options)) {
      return Needs(members_[0].value, "a string, and $options another one, without NUL");
    }
    return Regex(*pattern, *options);
  }

  absl::StatusOr<Value> ReadTimestamp() const {
    std::vector<size_t> inner = Inner({"t", "i"});
    std::optional<uint32_t> parts[2];
    for (size_t k = 0; k < inner.size(); ++k) {
      if (Token(inner[k]).kind == TokenKind::kNumber) parts[k] = Integer<uint32_t>(json_.TextOf(Token(inner[k])));
    }
    if (!parts[0] || !parts[1]) return Needs(members_[0].value, R"({"t": seconds, "i": increment})");
    return Value::Timestamp(*parts[0], *parts[1]);
  }

  absl::StatusOr<Value> ReadDbPointer() const {
    std::vector<size_t> inner = Inner({"$ref", "$id"});
    std::optional<std::string_view> ref;
    if (!inner.empty()) ref = String(inner[0]);
    std::vector<JsonMember> id;
    if (ref && Token(inner[1]).kind == TokenKind::kObject) id = MembersOf(json_, inner[1]);
    if (id.size() != 1 || id[0].name != "$oid")
      return Needs(members_[0].value, R"({"$ref": "..", "$id": {"$oid": ".."}})");
    TERRANE_ASSIGN_OR_RETURN(Value oid, ReadOid(id[0].value));
    return Value(Type::kDbPointer, StrCat(Value::String(*ref).view().bytes(), oid.view().bytes()));
  }

  absl::StatusOr<Value> ReadText(Type type) const {
    std::optional<std::string_view> text = String(members_[0].value);
    if (!text) return Needs(members_[0].value, "a string");
    return Value(type, std::string(Value::String(*text).view().bytes()));
  }

  absl::StatusOr<Value> ReadKeyEnd(bool min) const {
    const JsonToken& token = Token(members_[0].value);
    if (token.kind != TokenKind::kNumber || json_.TextOf(token) != "1") return Needs(members_[0].value, "1");
    return min ? Value::MinKey() : Value::MaxKey();
  }

  absl::StatusOr<Value> ReadUndefined() const {
    if (Token(members_[0].value).kind != TokenKind::kTrue) return Needs(members_[0].value, "true");
    return Value(Type::kUndefined, "");
  }

  const JsonTokens& json_;
  size_t object_;
  std::vector<JsonMember> members_;
};

}  // namespace

std::vector<JsonMember> MembersOf(const JsonTokens& json, size_t object) {
  std::vector<JsonMember> members;
  const std::vector<JsonToken>& tokens = json.tokens();
  for (size_t i = object + 1; tokens[i].kind != TokenKind::kEnd;) {
    members.push_back({.name = json.TextOf(tokens[i]), .name_token = i, .value = i + 1});
    bool container = tokens[i + 1].kind == TokenKind::kObject || tokens[i + 1].kind == TokenKind::kArray;
    i = container ? tokens[i + 1].begin + 1 : i + 2;
  }
  return members;
}

std::string_view WrapperNameOf(const JsonTokens& json, size_t object, bool in_query) {
  const std::vector<JsonToken>& tokens = json.tokens();
  if (tokens[object + 1].kind != TokenKind::kName) return "";
  std::string_view first = json.TextOf(tokens[object + 1]);
  if (!first.starts_with('$')) return "";
  if (std::ranges::find(kWrappers, first) != std::end(kWrappers)) return first;
  const std::vector<JsonMember> members = MembersOf(json, object);
  for (const Pair& pair : kPairs) {
    if (pair.name == "$regex" && in_query) continue;
    const auto named = std::ranges::find(members, pair.name, &JsonMember::name);
    const auto companion = std::ranges::find(members, pair.companion, &JsonMember::name);
    const size_t known = (named == members.end() ? 0 : 1) + (companion == members.end() ? 0 : 1);
    if (named != members.end() && known == members.size() && tokens[named->value].kind == TokenKind::kString) {
      return named->name;
    }
  }
  return "";
}

absl::StatusOr<Value> ReadWrapper(const JsonTokens& json, size_t object, std::string_view name) {
  return Wrapper(json, object, name).Read();
}

}  // namespace terrane::document
