#include "tools/formats/plain_json.h"

#include <simdjson.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstring>
#include <limits>

#include "absl/container/inlined_vector.h"
#include "document/limits.h"
#include "document/value.h"

namespace terrane::formats {
namespace {

namespace dom = simdjson::dom;
using document::Type;

// Texts up to this size are read by the thread's own parser.
constexpr size_t kSmallText = 1 << 20;
constexpr size_t kLeastCapacity = 4096;
// Up to this many names are compared in pairs; more are sorted.
constexpr size_t kFewNames = 16;

// Writes a parsed document as BSON. Each function returns false if the document is not plain.
class Writer {
 public:
  // `escapes`: the text has a backslash, so names may contain NUL.
  Writer(bool escapes, std::string* out) : escapes_(escapes), out_(*out) {}

  bool Document(const dom::object& object, int level) {
    if (level > document::kMaxStrictNesting) return false;
    const size_t start = Open();
    for (const auto [name, value] : object) {
      if (name.starts_with('$') || (escapes_ && name.find('\0') != name.npos)) return false;
      if (level == 1 && !TopLevelName(name, value)) return false;
      if (!Field(name, value, level)) return false;
    }
    Close(start);
    return true;
  }

  // Whether a double is zero.
  bool has_zero() const { return has_zero_; }

  // Call it after Document.
  bool HasNameTwice() {
    if (names_.size() <= kFewNames) return false;  // TopLevelName has compared them
    std::sort(names_.begin(), names_.end());
    return std::adjacent_find(names_.begin(), names_.end()) != names_.end();
  }

 private:
  bool TopLevelName(std::string_view name, const dom::element& value) {
    if (name == "_id" && value.is_array()) return false;
    if (names_.size() < kFewNames && std::find(names_.begin(), names_.end(), name) != names_.end()) return false;
    names_.push_back(name);
    return true;
  }

  bool Array(const dom::array& array, int level) {
    if (level > document::kMaxStrictNesting) return false;
    const size_t start = Open();
    size_t index = 0;
    for (const dom::element value : array) {
      std::array<char, 20> digits;
      const char* const end = std::to_chars(digits.begin(), digits.end(), index++).ptr;
      if (!Field({digits.data(), end}, value, level)) return false;
    }
    Close(start);
    return true;
  }

  bool Field(std::string_view name, const dom::element& value, int level) {
    switch (value.type()) {
      case dom::element_type::OBJECT:
        Head(Type::kDocument, name);
        return Document(value.get_object().value_unsafe(), level + 1);
      case dom::element_type::ARRAY:
        Head(Type::kArray, name);
        return Array(value.get_array().value_unsafe(), level + 1);
      case dom::element_type::STRING: {
        const std::string_view text = value.get_string().value_unsafe();
        const auto size = static_cast<uint32_t>(text.size() + 1);
        char* const at = Head(Type::kString, name, sizeof size + size);
        std::memcpy(at, &size, sizeof size);
        std::memcpy(at + sizeof size, text.data(), text.size());
        return true;
      }
      case dom::element_type::INT64: {
        const int64_t whole = value.get_int64().value_unsafe();
        if (whole >= std::numeric_limits<int32_t>::min() && whole <= std::numeric_limits<int32_t>::max()) {
          Element(Type::kInt32, name, static_cast<int32_t>(whole));
        } else {
          Element(Type::kInt64, name, whole);
        }
        return true;
      }
      case dom::element_type::DOUBLE:
        has_zero_ = has_zero_ || value.get_double().value_unsafe() == 0;
        Element(Type::kDouble, name, value.get_double().value_unsafe());
        return true;
      case dom::element_type::BOOL:
        Element(Type::kBool, name, static_cast<char>(value.get_bool().value_unsafe() ? 1 : 0));
        return true;
      case dom::element_type::NULL_VALUE:
        Head(Type::kNull, name);
        return true;
      case dom::element_type::UINT64:
        return false;
    }
    return false;
  }

  // Writes type byte and name, and leaves room for `size` bytes. Returns the place for them.
  char* Head(Type type, std::string_view name, size_t size = 0) {
    const size_t at = out_.size();
    out_.resize(at + 1 + name.size() + 1 + size);
    out_[at] = static_cast<char>(type);
    std::memcpy(out_.data() + at + 1, name.data(), name.size());
    return out_.data() + at + 1 + name.size() + 1;
  }
  template <typename T>
  void Element(Type type, std::string_view name, T value) {  // little endian, as on every machine that this runs on
    std::memcpy(Head(type, name, sizeof value), &value, sizeof value);
  }
  size_t Open() {
    out_.append(sizeof(uint32_t), '\0');
    return out_.size() - sizeof(uint32_t);
  }
  void Close(size_t start) {
    out_.push_back('\0');
    const auto size = static_cast<uint32_t>(out_.size() - start);
    std::memcpy(out_.data() + start, &size, sizeof size);
  }

  const bool escapes_;
  std::string& out_;
  bool has_zero_ = false;
  absl::InlinedVector<std::string_view, kFewNames> names_;  // of the top level
};

// simdjson joins half of a surrogate pair with what follows it.
bool HasSurrogate(std::string_view json) {
  for (size_t at = json.find("\\u"); at != json.npos; at = json.find("\\u", at + 2)) {
    if (at + 2 < json.size() && (json[at + 2] == 'd' || json[at + 2] == 'D')) return true;
  }
  return false;
}

// Also true for some texts without one.
bool HasExponent(std::string_view json) {
  for (size_t at = json.find_first_of("eE"); at != json.npos; at = json.find_first_of("eE", at + 1)) {
    if (at > 0 && json[at - 1] >= '0' && json[at - 1] <= '9') return true;
  }
  return false;
}

bool Read(std::string_view json, dom::parser* parser, std::string* out) {
  if (parser->doc.capacity() < json.size() || parser->capacity() < json.size()) {
    const size_t capacity = std::bit_ceil(std::max(kLeastCapacity, json.size()));
    if (parser->doc.allocate(capacity) != simdjson::SUCCESS || parser->allocate(capacity) != simdjson::SUCCESS) {
      return false;
    }
  }
  const bool escapes = json.find('\\') != json.npos;
  if (escapes && HasSurrogate(json)) return false;
  dom::object object;
  if (parser->parse(json.data(), json.size(), /*realloc_if_needed=*/true).get_object().get(object) !=
      simdjson::SUCCESS) {
    return false;
  }
  Writer writer(escapes, out);
  if (!writer.Document(object, 1) || writer.HasNameTwice()) return false;
  if (writer.has_zero() && HasExponent(json)) return false;  // RapidJSON refuses 0e400
  return out->size() <= document::kMaxDocumentBytes;
}

}  // namespace

std::optional<std::string> PlainDocumentFromJson(std::string_view json) {
  std::string bson;
  bson.reserve(json.size() + json.size() / 4 + 32);
  if (json.size() > kSmallText) {
    dom::parser parser;
    if (!Read(json, &parser, &bson)) return std::nullopt;
    return bson;
  }
  thread_local dom::parser parser;
  if (!Read(json, &parser, &bson)) return std::nullopt;
  return bson;
}

}  // namespace terrane::formats
