#include "document/index/wildcard_paths.h"

#include <algorithm>
#include <set>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "document/validate.h"

namespace terrane::document {

namespace {

bool IsAtOrBelow(std::string_view path, std::string_view outer) {
  return path.starts_with(outer) && (path.size() == outer.size() || path[outer.size()] == '.');
}

bool HasEmptyComponent(std::string_view path) {
  return path.empty() || path.starts_with('.') || path.ends_with('.') || path.find("..") != path.npos;
}

uint32_t BitOfArrayAt(std::string_view path) {
  return uint32_t{1} << HashValue(Value::String(path)) % 32;
}

Value WildcardValue(ValueView value, Collation collation) {
  if (value.IsContainer()) return {value.type(), Builder().Finish()};
  if (value.type() == Type::kBinary)
    return Value::Binary(value.AsBinary().substr(0, kWildcardValueBytes), value.BinarySubtype());
  if (!Collation::MayHaveText(value)) return Value(value);
  return Value::String(collation.Fold(value).view().AsString().substr(0, kWildcardValueBytes));
}

}  // namespace

class WildcardPaths::Walk {
 public:
  Walk(const WildcardPaths* paths, Collation collation, const Add* add, uint32_t* array_bits)
      : paths_(*paths), collation_(collation), add_(*add), array_bits_(*array_bits) {}

  absl::Status AddFields(std::string_view document, const std::string& prefix) {
    // A filter sees only the first field of a name. Below the top level, stored entries already have the others.
    const bool repeats = prefix.empty() && RepeatedName(document).has_value();
    std::set<std::string_view> seen;
    for (const Field& field : Fields(document)) {
      if (repeats && !seen.insert(field.name).second) continue;
      if (field.name.empty() || field.name.find('.') != field.name.npos) continue;  // no covered path names it
      if (prefix.empty() && !paths_.MayCoverWithin(field.name)) continue;
      const std::string path = StrCat(prefix, field.name);
      TERRANE_RETURN_IF_ERROR(field.value.type() == Type::kArray ? AddElements(path, field.value.AsDocument())
                                                                 : AddValue(path, field.value));
    }
    return absl::OkStatus();
  }

 private:
  absl::Status AddElements(const std::string& path, std::string_view array) {
    array_bits_ |= BitOfArrayAt(path);
    if (Fields(array).begin() == std::default_sentinel) return AddValue(path, {Type::kUndefined, ""});
    for (const Field& element : Fields(array)) TERRANE_RETURN_IF_ERROR(AddValue(path, element.value));
    return absl::OkStatus();
  }

  absl::Status AddValue(const std::string& path, ValueView value) {
    const bool is_covered = paths_.Covers(path);
    if (is_covered) TERRANE_RETURN_IF_ERROR(add_(path, WildcardValue(value, collation_)));
    const auto lies_below = [&](const std::string& included) { return IsAtOrBelow(included, path); };
    if (value.type() != Type::kDocument || (!is_covered && std::ranges::none_of(paths_.included_, lies_below)))
      return absl::OkStatus();
    return AddFields(value.AsDocument(), path + ".");
  }

  const WildcardPaths& paths_;
  const Collation collation_;
  const Add& add_;
  uint32_t& array_bits_;
};

absl::StatusOr<WildcardPaths> WildcardPaths::Parse(std::string_view wildcard, std::string_view projection) {
  WildcardPaths paths;
  if (const size_t dot = wildcard.rfind('.'); dot != wildcard.npos) {
    if (!projection.empty())
      return InvalidArgument("wildcardProjection is for the index field \"$**\", not for '", wildcard, "'");
    paths.included_.emplace_back(wildcard.substr(0, dot));
  }
  if (projection.empty()) return paths;
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStrictStructure(projection), "wildcardProjection"));
  TERRANE_RETURN_IF_ERROR(paths.AddProjection(projection, ""));
  if (!paths.included_.empty() && !paths.excluded_.empty())
    return InvalidArgument("wildcardProjection includes '", paths.included_[0], "', so it cannot exclude '",
                           paths.excluded_[0], "'");
  if (paths.has_id_ && paths.excluded_.empty()) paths.included_.emplace_back("_id");
  return paths;
}

absl::Status WildcardPaths::AddProjection(std::string_view projection, const std::string& prefix) {
  constexpr size_t kMostPaths = 1000;
  if (Fields(projection).begin() == std::default_sentinel)
    return InvalidArgument("wildcardProjection has an empty object");
  for (const Field& field : Fields(projection)) {
    const std::string path = StrCat(prefix, field.name);
    if (HasEmptyComponent(path) || field.name.starts_with('$'))
      return InvalidArgument("wildcardProjection: '", path, "' is not the path of a field");
    if (included_.size() + excluded_.size() == kMostPaths)
      return InvalidArgument("wildcardProjection has more than ", kMostPaths, " paths");
    if (field.value.type() == Type::kDocument) {
      TERRANE_RETURN_IF_ERROR(AddProjection(field.value.AsDocument(), path + "."));
      continue;
    }
    if (!field.value.IsNumber() && field.value.type() != Type::kBool)
      return InvalidArgument("wildcardProjection: field '", path, "' must be 1 or 0");
    const bool includes = field.value.IsNumber() ? field.value.ToInt64() != 0 : field.value.AsBool();
    if (path == "_id") {
      has_id_ = includes;
    } else {
      (includes ? included_ : excluded_).push_back(path);
    }
  }
  return absl::OkStatus();
}

bool WildcardPaths::Covers(std::string_view path) const {
  const auto contains = [path](const std::string& outer) { return IsAtOrBelow(path, outer); };
  if (HasEmptyComponent(path) || path.size() > kWildcardValueBytes) return false;
  if (!included_.empty()) return std::ranges::any_of(included_, contains);
  return (has_id_ || !IsAtOrBelow(path, "_id")) && std::ranges::none_of(excluded_, contains);
}

bool WildcardPaths::MayCoverWithin(std::string_view name) const {
  const auto is_within = [name](const std::string& path) { return IsAtOrBelow(path, name); };
  return included_.empty() ? std::ranges::count(excluded_, name) == 0 : std::ranges::any_of(included_, is_within);
}

uint32_t WildcardPaths::ArrayBits(std::string_view path) {
  uint32_t bits = BitOfArrayAt(path);
  for (size_t dot = path.find('.'); dot != path.npos; dot = path.find('.', dot + 1))
    bits |= BitOfArrayAt(path.substr(0, dot));
  return bits;
}

absl::Status WildcardPaths::Visit(std::string_view document, Collation collation, const Add& add,
                                  uint32_t* array_bits) const {
  return Walk(this, collation, &add, array_bits).AddFields(document, "");
}

}  // namespace terrane::document
