#include "document/validate.h"

#include <algorithm>
#include <optional>
#include <string>

#include "absl/container/inlined_vector.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/element_scan.h"
#include "document/limits.h"
#include "document/utf8.h"
#include "document/value.h"

namespace terrane::document {
namespace {

// A document or array that is being checked.
struct Level {
  std::string_view rest;   // the elements that are not checked yet
  std::string_view name;   // of the field that contains it
  std::string_view known;  // valid elements of the same depth; the next one of `rest` may be the first of them
  bool is_array;
  size_t next_index = 0;
};

struct WalkRules {
  size_t most_levels;
  bool is_strict = false;
};

bool IsArrayKey(std::string_view name, size_t index) {
  if (index < 10) return name.size() == 1 && name[0] == static_cast<char>('0' + index);
  return name == std::to_string(index);
}

class Walk {
 public:
  explicit Walk(WalkRules rules) : rules_(rules) {}

  absl::Status Run(std::string_view bson, std::string_view known = {}) {
    TERRANE_RETURN_IF_ERROR(Enter(bson, "", false, known));
    while (!levels_.empty()) {
      if (levels_.back().rest.empty()) {
        levels_.pop_back();
      } else {
        TERRANE_RETURN_IF_ERROR(Element());
      }
    }
    return absl::OkStatus();
  }

 private:
  template <typename... Args>
  [[gnu::cold, gnu::noinline]] absl::Status Fail(std::string_view name, Args&&... args) const {
    std::string path;
    for (size_t i = 1; i < levels_.size(); ++i) StrAppend(&path, levels_[i].name, ".");
    StrAppend(&path, name);
    constexpr size_t kShown = 200;
    if (path.size() > kShown) path = StrCat(Utf8Prefix(path, kShown), "...");
    return InvalidArgument(path.empty() && levels_.size() <= 1 ? "document: " : StrCat("field '", path, "': "),
                           std::forward<Args>(args)...);
  }

  // `bytes` are those of the document or array: length, content, NUL.
  absl::Status Enter(std::string_view bytes, std::string_view name, bool is_array, std::string_view known = {}) {
    if (levels_.size() >= rules_.most_levels) return Fail(name, "nested deeper than ", rules_.most_levels, " levels");
    if (bytes.size() < 5 || LoadLittle<uint32_t>(bytes) != bytes.size()) {
      return Fail(name, "length ", LoadLittle<uint32_t>(bytes), " does not agree with its ", bytes.size(), " bytes");
    }
    if (bytes.back() != '\0') return Fail(name, "does not end with a NUL byte");
    if (!known.empty()) known = known.substr(4, known.size() - 5);
    levels_.push_back({.rest = bytes.substr(4, bytes.size() - 5), .name = name, .known = known, .is_array = is_array});
    return absl::OkStatus();
  }

  bool IsText(std::string_view text) const { return !rules_.is_strict || IsUtf8(text); }

  // Takes the first known element if it has this name. Returns its value if it has this type too.
  static std::string_view TakeKnown(Level* level, Type type, std::string_view name) {
    const size_t name_end = EndOfName(level->known);
    if (level->known.substr(1, name_end - 1) != name) return {};
    const auto its_type = static_cast<Type>(static_cast<uint8_t>(level->known[0]));
    const std::string_view after = level->known.substr(name_end + 1);
    const std::string_view value = after.substr(0, SizeOfValue(its_type, after));
    level->known = after.substr(value.size());
    return its_type == type ? value : std::string_view();
  }

  [[gnu::always_inline]] absl::Status Element() {
    Level& level = levels_.back();
    const size_t name_end = EndOfName(level.rest);
    if (name_end >= level.rest.size()) return Fail("", "a field name has no end");
    uint8_t type_byte = static_cast<uint8_t>(level.rest[0]);
    Type type = static_cast<Type>(type_byte);
    const std::string_view name(level.rest.data() + 1, name_end - 1);
    if (!IsText(name)) return Fail(name, "the name is not UTF-8");
    const std::string_view after(level.rest.data() + name_end + 1, level.rest.size() - name_end - 1);
    const size_t size = SizeOfValue(type, after);
    if (size > after.size()) {
      if (TypeName(type) == "unknown") return Fail(name, "unknown BSON type ", static_cast<int>(type_byte));
      return Fail(name, TypeName(type), " does not fit into the ", after.size(), " bytes that are left");
    }
    if (rules_.is_strict && level.is_array && !IsArrayKey(name, level.next_index++)) {
      return Fail(name, "array keys must be 0, 1, 2, ..., expected ", level.next_index - 1);
    }
    level.rest = {after.data() + size, after.size() - size};
    const std::string_view value(after.data(), size);
    const std::string_view known = level.known.empty() ? level.known : TakeKnown(&level, type, name);
    return known == value ? absl::OkStatus() : Content(name, ValueView(type, value), known);
  }

  // Enter() invalidates references to the level, so it must be the last step for an element.
  [[gnu::always_inline]] absl::Status Content(std::string_view name, ValueView value, std::string_view known) {
    std::string_view bytes = value.bytes();
    switch (value.type()) {
      case Type::kString:
      case Type::kSymbol:
      case Type::kCode:
        return Text(name, value.type(), bytes);
      case Type::kDbPointer:
        return Text(name, value.type(), bytes.substr(0, bytes.size() - 12));
      case Type::kBool:
        if (bytes[0] != 0 && bytes[0] != 1) return Fail(name, "bool is neither 0 nor 1");
        return absl::OkStatus();
      case Type::kBinary:
        if (rules_.is_strict && value.BinarySubtype() == kOldBinarySubtype &&
            (bytes.size() < 9 || LoadLittle<uint32_t>(bytes, 5) != bytes.size() - 9)) {
          return Fail(name, "binData of subtype 2 has a wrong inner length");
        }
        return absl::OkStatus();
      case Type::kRegex:
        if (!IsText(bytes)) return Fail(name, "regex is not UTF-8");
        return absl::OkStatus();
      case Type::kDocument:
      case Type::kArray:
        return Enter(bytes, name, value.type() == Type::kArray, known);
      case Type::kCodeWithScope: {
        size_t text_size = LoadLittle<uint32_t>(bytes, 4);
        if (text_size < 1 || text_size > bytes.size() - 8 - 5) return Fail(name, "code does not fit into its value");
        TERRANE_RETURN_IF_ERROR(Text(name, value.type(), bytes.substr(4, 4 + text_size)));
        return Enter(bytes.substr(8 + text_size), name, false);
      }
      default:
        return absl::OkStatus();
    }
  }

  // Checks a string: length, text, NUL. The caller has checked that the length fits.
  absl::Status Text(std::string_view name, Type type, std::string_view bytes) {
    if (bytes.back() != '\0') return Fail(name, TypeName(type), " does not end with a NUL byte");
    if (!IsText(bytes.substr(4))) return Fail(name, TypeName(type), " is not UTF-8");
    return absl::OkStatus();
  }

  const WalkRules rules_;
  absl::InlinedVector<Level, 8> levels_;
};

absl::Status CheckSize(std::string_view bson) {
  if (bson.size() <= kMaxDocumentBytes) return absl::OkStatus();
  return InvalidArgument("document has ", bson.size(), " bytes, the limit is ", kMaxDocumentBytes);
}

absl::Status ValidateToStore(std::string_view bson, WalkRules rules, std::string_view known) {
  TERRANE_RETURN_IF_ERROR(WithKind(CheckSize(bson), ErrorKind::kDocumentTooLarge));
  TERRANE_RETURN_IF_ERROR(Walk(rules).Run(bson, known));
  const Type id = FindDirect(bson, "_id").value_or(ValueView()).type();
  if (id != Type::kArray && id != Type::kRegex && id != Type::kUndefined) return absl::OkStatus();
  return Invalid(ErrorKind::kInvalidId, "field '_id': must not be of type ", TypeName(id));
}

}  // namespace

absl::Status ValidateStructure(std::string_view bson) {
  TERRANE_RETURN_IF_ERROR(CheckSize(bson));
  return Walk({kMaxRequestNesting}).Run(bson);
}

absl::Status ValidateEnvelope(std::string_view bson) {
  return Walk({kMaxRequestNesting + 20}).Run(bson);
}

absl::Status ValidateDocument(std::string_view bson, std::string_view known) {
  return ValidateToStore(bson, {kMaxNesting}, known);
}

absl::Status ValidateStrictStructure(std::string_view bson) {
  TERRANE_RETURN_IF_ERROR(CheckSize(bson));
  return Walk({kMaxStrictNesting, /*is_strict=*/true}).Run(bson);
}

absl::Status ValidateStrictDocument(std::string_view bson) {
  TERRANE_RETURN_IF_ERROR(ValidateToStore(bson, {kMaxStrictNesting, /*is_strict=*/true}, {}));
  const std::optional<std::string_view> twice = RepeatedName(bson);
  return twice ? InvalidArgument("field '", *twice, "' appears twice") : absl::OkStatus();
}

absl::Status ValidateForOlderVersions(std::string_view bson) {
  const absl::Status status = ValidateStrictDocument(bson);
  if (status.ok()) return absl::OkStatus();
  return InvalidArgument(MessageOf(status), "; the cluster stores such documents after `terrane upgrade finish`");
}

bool HasOnlyUtf8(ValueView value) {
  if (value.type() == Type::kString || value.type() == Type::kSymbol) return IsUtf8(value.AsString());
  if (!value.IsContainer()) return true;
  for (const Field& field : Fields(value.AsDocument())) {
    if (!IsUtf8(field.name) || !HasOnlyUtf8(field.value)) return false;
  }
  return true;
}

std::optional<std::string_view> RepeatedName(std::string_view bson) {
  // Up to this many names are compared in pairs; more are sorted.
  constexpr size_t kFewNames = 16;
  absl::InlinedVector<std::string_view, kFewNames> names;
  for (const Field& field : Fields(bson)) {
    if (names.size() < kFewNames && std::ranges::find(names, field.name) != names.end()) return field.name;
    names.push_back(field.name);
  }
  if (names.size() <= kFewNames) return std::nullopt;
  std::ranges::sort(names);
  const auto* const twice = std::ranges::adjacent_find(names);
  return twice != names.end() ? std::optional(*twice) : std::nullopt;
}

}  // namespace terrane::document
