// Converts Extended JSON to BSON.
#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>

#include "absl/strings/charconv.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/extended_json.h"
#include "document/json/json_tokens.h"
#include "document/json/json_wrappers.h"
#include "document/validate.h"

namespace terrane::document {
namespace {

using TokenKind = JsonToken::Kind;

// Writes the values of a token list as BSON. Recursive, but the tokens are nested at most kMaxStrictNesting + 3 levels deep.
class Reader {
 public:
  Reader(const JsonTokens& json, JsonMode mode)
      : json_(json), in_query_(mode == JsonMode::kQuery), is_update_(mode == JsonMode::kUpdate) {}

  // Writes the document that begins at this token, even if its first name looks like that of a wrapper.
  absl::Status Document(size_t object, std::string* out) {
    size_t start = OpenDocument(out);
    size_t at = object + 1;
    while (Token(at).kind != TokenKind::kEnd) {
      std::string_view name = json_.TextOf(Token(at));
      if (name.find('\0') != name.npos) return json_.ErrorAt(Token(at).offset, "a name holds NUL");
      // The operators of an update take values, except $pull, which takes conditions.
      if (is_update_ && object == 0) in_query_ = name == "$pull" || name == "arrayFilters";
      TERRANE_RETURN_IF_ERROR(Element(name, at + 1, out));
      at = After(at + 1);
    }
    CloseDocument(start, out);
    return absl::OkStatus();
  }

  absl::StatusOr<Type> Any(size_t at, std::string* out) {
    const JsonToken& token = Token(at);
    switch (token.kind) {
      case TokenKind::kNull:
        return Type::kNull;
      case TokenKind::kTrue:
      case TokenKind::kFalse:
        out->push_back(token.kind == TokenKind::kTrue ? 1 : 0);
        return Type::kBool;
      case TokenKind::kNumber:
        return Number(token, out);
      case TokenKind::kString:
        return Put(Value::String(json_.TextOf(token)), out);
      case TokenKind::kArray:
        return Array(at, out);
      case TokenKind::kObject:
        return Object(at, out);
      case TokenKind::kName:
      case TokenKind::kEnd:
        break;
    }
    return Internal("JSON tokens are out of order");
  }

 private:
  const JsonToken& Token(size_t index) const { return json_.tokens()[index]; }

  // The token after the value that begins at this one.
  size_t After(size_t at) const {
    bool container = Token(at).kind == TokenKind::kObject || Token(at).kind == TokenKind::kArray;
    return container ? Token(at).begin + 1 : at + 1;
  }

  absl::Status Element(std::string_view name, size_t at, std::string* out) {
    size_t head = out->size();
    AppendElementHead(0, name, out);
    TERRANE_ASSIGN_OR_RETURN(Type type, Any(at, out));
    (*out)[head] = static_cast<char>(type);
    return absl::OkStatus();
  }

  static Type Put(const Value& value, std::string* out) {
    out->append(value.view().bytes());
    return value.type();
  }

  absl::StatusOr<Type> Array(size_t at, std::string* out) {
    size_t start = OpenDocument(out);
    size_t index = 0;
    for (size_t i = at + 1; Token(i).kind != TokenKind::kEnd; i = After(i)) {
      TERRANE_RETURN_IF_ERROR(Element(std::to_string(index++), i, out));
    }
    CloseDocument(start, out);
    return Type::kArray;
  }

  absl::StatusOr<Type> Object(size_t at, std::string* out) {
    const std::string_view wrapper = WrapperNameOf(json_, at, in_query_);
    if (!wrapper.empty()) return Wrapper(at, wrapper, out);
    TERRANE_RETURN_IF_ERROR(Document(at, out));
    return Type::kDocument;
  }

  absl::StatusOr<Type> Wrapper(size_t at, std::string_view name, std::string* out) {
    std::vector<JsonMember> members = MembersOf(json_, at);
    auto has = [&](std::string_view name) {
      return std::find_if(members.begin(), members.end(), [&](const JsonMember& m) { return m.name == name; });
    };
    auto code = has("$code"), scope = has("$scope");
    if (members.size() == 2 && code != members.end() && scope != members.end()) {
      return CodeWithScope(code->value, scope->value, out);
    }
    TERRANE_ASSIGN_OR_RETURN(Value value, ReadWrapper(json_, at, name));
    return Put(value, out);
  }

  absl::StatusOr<Type> CodeWithScope(size_t code, size_t scope, std::string* out) {
    if (Token(code).kind != TokenKind::kString) return json_.ErrorAt(Token(code).offset, "$code needs a string");
    if (Token(scope).kind != TokenKind::kObject) return json_.ErrorAt(Token(scope).offset, "$scope needs an object");
    size_t start = out->size();
    AppendLittle(uint32_t{0}, out);
    Put(Value::String(json_.TextOf(Token(code))), out);
    TERRANE_RETURN_IF_ERROR(Document(scope, out));
    uint32_t size = static_cast<uint32_t>(out->size() - start);
    std::memcpy(out->data() + start, &size, sizeof(size));
    return Type::kCodeWithScope;
  }

  absl::StatusOr<Type> Number(const JsonToken& token, std::string* out) {
    std::string_view text = json_.TextOf(token);
    const char* end = text.data() + text.size();
    if (text.find_first_of(".eE") == text.npos) {
      int64_t whole = 0;
      if (auto result = std::from_chars(text.data(), end, whole); result.ec == std::errc()) {
        bool small = whole >= std::numeric_limits<int32_t>::min() && whole <= std::numeric_limits<int32_t>::max();
        return Put(small ? Value::Int32(static_cast<int32_t>(whole)) : Value::Int64(whole), out);
      }
    }
    double value = 0;
    auto result = absl::from_chars(text.data(), end, value);
    // A number that is too small becomes 0. One that is too large is refused.
    bool too_big = result.ec != std::errc() && std::fabs(value) >= 1;
    if (too_big)
      return json_.ErrorAt(token.offset, StrCat("the number ", text.substr(0, 40), " is too big for a double"));
    return Put(Value::Double(value), out);
  }

  const JsonTokens& json_;
  bool in_query_;  // $regex is an operator, not a wrapper
  const bool is_update_;
};

absl::Status CheckTopLevelNames(const JsonTokens& json) {
  std::vector<JsonMember> members = MembersOf(json, 0);
  auto by_name = [](const JsonMember& a, const JsonMember& b) { return a.name < b.name; };
  std::stable_sort(members.begin(), members.end(), by_name);
  auto same = [](const JsonMember& a, const JsonMember& b) { return a.name == b.name; };
  auto twice = std::adjacent_find(members.begin(), members.end(), same);
  if (twice == members.end()) return absl::OkStatus();
  ++twice;
  return json.ErrorAt(json.tokens()[twice->name_token].offset, StrCat("field '", twice->name, "' appears twice"));
}

// Reads and checks the document that begins at this token.
absl::StatusOr<std::string> FinishDocument(const JsonTokens& json, size_t object, JsonMode mode) {
  const JsonToken& token = json.tokens()[object];
  if (token.kind != TokenKind::kObject) return json.ErrorAt(token.offset, "expected an object, {...}");
  const std::string_view wrapper = WrapperNameOf(json, object, mode != JsonMode::kDocument);
  if (!wrapper.empty()) {
    return json.ErrorAt(token.offset, StrCat("expected a document, ", wrapper, " makes it a single value"));
  }
  std::string out;
  TERRANE_RETURN_IF_ERROR(Reader(json, mode).Document(object, &out));
  absl::Status valid = mode == JsonMode::kDocument ? ValidateStrictDocument(out) : ValidateStrictStructure(out);
  if (!valid.ok()) return json.ErrorAt(token.offset, MessageOf(valid));
  return out;
}

}  // namespace

absl::StatusOr<std::string> DocumentFromJson(std::string_view text, JsonMode mode, int64_t first_line,
                                             int64_t first_column) {
  JsonTokens json(text, first_line, first_column);
  TERRANE_RETURN_IF_ERROR(json.ReadValue());
  if (!json.AtEnd()) return json.ErrorHere("expected nothing more after the document");
  if (mode == JsonMode::kDocument && json.tokens()[0].kind == TokenKind::kObject) {
    TERRANE_RETURN_IF_ERROR(CheckTopLevelNames(json));
  }
  return FinishDocument(json, 0, mode);
}

absl::StatusOr<std::vector<std::string>> DocumentsFromJson(std::string_view text, JsonMode mode) {
  JsonTokens json(text, 1);
  std::vector<std::string> out;
  while (!json.AtEnd()) {
    TERRANE_RETURN_IF_ERROR(json.ReadValue());
    const std::vector<JsonToken>& tokens = json.tokens();
    bool array = tokens[0].kind == TokenKind::kArray;
    for (size_t i = array ? 1 : 0; i < tokens.size() && tokens[i].kind != TokenKind::kEnd;) {
      TERRANE_ASSIGN_OR_RETURN(std::string document, FinishDocument(json, i, mode));
      out.push_back(std::move(document));
      i = tokens[i].begin + 1;
    }
  }
  return out;
}

absl::StatusOr<Value> ValueFromJson(std::string_view text, JsonMode mode) {
  JsonTokens json(text, 1);
  TERRANE_RETURN_IF_ERROR(json.ReadValue());
  if (!json.AtEnd()) return json.ErrorHere("expected nothing more after the value");
  std::string bytes;
  TERRANE_ASSIGN_OR_RETURN(Type type, Reader(json, mode).Any(0, &bytes));
  // Check the limits as if it was the value of a document's field.
  std::string document;
  size_t start = OpenDocument(&document);
  AppendElementHead(static_cast<uint8_t>(type), "value", &document);
  document += bytes;
  CloseDocument(start, &document);
  TERRANE_RETURN_IF_ERROR(ValidateStrictStructure(document));
  return Value(type, std::move(bytes));
}

}  // namespace terrane::document
