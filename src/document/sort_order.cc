#include "document/sort_order.h"

#include <algorithm>
#include <optional>
#include <span>

#include "absl/container/inlined_vector.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "document/reference.h"
#include "document/search/meta.h"
#include "document/validate.h"

namespace terrane::document {
namespace {

constexpr size_t kMaxSortFields = 32;

using SortParts = std::vector<SortOrder::Part>;

absl::Status CheckSortPath(std::string_view path) {
  for (size_t start = 0; start <= path.size();) {
    const size_t dot = std::min(path.find('.', start), path.size());
    if (dot == start) return Mistaken(GapInPath(path), "sort path '", path, "' has an empty component");
    if (path[start] == '$' && !IsFieldOfReference(path.substr(start, dot - start)))
      return Mistaken({Flaw::kDollar, "", "path"}, "sort path '", path, "' has a component that begins with $");
    start = dot + 1;
  }
  return absl::OkStatus();
}

void AppendSortKey(const SortOrder::Part& part, ValueView value, std::string* out) {
  if (part.descending) {
    AppendKeyDescending(value, out);
  } else {
    AppendKey(value, out);
  }
}

// Where a path ends in a document, or the first array on it whose elements count one by one.
struct SortStop {
  ValueView value;  // null if the field is missing
  bool expands = false;
  std::string_view rest;  // the path inside the elements; empty if it ends with the array
};

SortStop FollowSortPath(std::string_view doc, std::string_view path) {
  ValueView value(Type::kDocument, doc);
  bool by_index = false;
  while (!path.empty()) {
    if (!value.IsContainer()) return {};
    const bool in_array = value.type() == Type::kArray;
    const size_t dot = std::min(path.find('.'), path.size());
    std::optional<ValueView> child;
    if (!in_array || (path[0] >= '0' && path[0] <= '9')) child = FindDirect(value.AsDocument(), path.substr(0, dot));
    if (!child && in_array) return {.value = value, .expands = true, .rest = path};
    if (!child) return {};
    value = *child;
    by_index = in_array;
    path.remove_prefix(std::min(dot + 1, path.size()));
  }
  const bool is_array = value.type() == Type::kArray;
  const bool is_empty = is_array && Fields(value.AsDocument()).begin() == std::default_sentinel;
  return {.value = value, .expands = is_array && (!by_index || is_empty), .rest = {}};
}

// The keys of the parts of one document that leads through arrays.
class ArraySortKey {
 public:
  ArraySortKey(const SortParts& parts, std::string_view doc) : parts_(parts), keys_(parts.size()) {
    std::vector<Pending> all;
    all.reserve(parts.size());
    for (size_t i = 0; i < parts.size(); ++i) all.push_back({.part = i, .path = parts[i].path});
    FromDocument(doc, all, &keys_);
  }

  std::string Join() const {
    std::string out;
    for (const std::string& key : keys_) out += key;
    return out;
  }

 private:
  using Keys = std::vector<std::string>;  // by part

  struct Pending {
    size_t part;
    std::string_view path;  // what is left of it
  };
  // Parts that lead through the same array.
  struct Group {
    ValueView array;
    std::vector<Pending> parts;
  };

  void Set(size_t part, ValueView value, Keys* keys) const {
    (*keys)[part].clear();
    AppendSortKey(parts_[part], value, &(*keys)[part]);
  }

  void FromDocument(std::string_view doc, std::span<const Pending> pending, Keys* keys) const {
    std::vector<Group> groups;
    for (const Pending& part : pending) {
      const SortStop stop = FollowSortPath(doc, part.path);
      if (!stop.expands) {
        Set(part.part, stop.value, keys);
        continue;
      }
      auto group = std::ranges::find_if(
          groups, [&](const Group& other) { return other.array.bytes().data() == stop.value.bytes().data(); });
      if (group == groups.end()) group = groups.insert(group, Group{.array = stop.value, .parts = {}});
      group->parts.push_back({.part = part.part, .path = stop.rest});
    }
    for (const Group& group : groups) FromArray(group, keys);
  }

  // Sets the keys to those of the element that comes first.
  void FromArray(const Group& group, Keys* keys) const {
    const Fields elements(group.array.AsDocument());
    if (elements.begin() == elements.end()) return FromElement(ValueView(Type::kUndefined, ""), group.parts, keys);
    Keys candidate(parts_.size());
    bool first = true;
    for (const Field& element : elements) {
      FromElement(element.value, group.parts, &candidate);
      if (first || ComesBefore(candidate, *keys, group.parts)) {
        for (const Pending& part : group.parts) std::swap((*keys)[part.part], candidate[part.part]);
      }
      first = false;
    }
  }

  void FromElement(ValueView element, std::span<const Pending> pending, Keys* keys) const {
    absl::InlinedVector<Pending, 4> inside;
    for (const Pending& part : pending) {
      if (part.path.empty()) {
        Set(part.part, element, keys);
      } else if (element.type() == Type::kDocument) {
        inside.push_back(part);
      } else {
        Set(part.part, ValueView(), keys);
      }
    }
    if (!inside.empty()) FromDocument(element.AsDocument(), inside, keys);
  }

  static bool ComesBefore(const Keys& a, const Keys& b, std::span<const Pending> parts) {
    for (const Pending& part : parts) {
      if (const int order = a[part.part].compare(b[part.part]); order != 0) return order < 0;
    }
    return false;
  }

  const SortParts& parts_;
  Keys keys_;
};

}  // namespace

absl::StatusOr<SortOrder> SortOrder::Parse(std::string_view bson, Repeated repeated) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(bson), "sort order"));
  SortOrder order;
  for (const Field& field : Fields(bson)) {
    if (order.parts_.size() == kMaxSortFields) {
      return InvalidArgument("a sort order has at most ", kMaxSortFields, " fields; '", field.name, "' is one more");
    }
    if (const auto keyword = field.value.IsContainer() ? FindDirect(field.value.AsDocument(), "$meta") : std::nullopt) {
      TERRANE_ASSIGN_OR_RETURN(std::string path, PathOfMeta(*keyword));
      if (++Fields(field.value.AsDocument()).begin() != std::default_sentinel)
        return InvalidArgument("sort field '", field.name, "': $meta must stand alone");
      if (std::ranges::count(order.parts_, path, &Part::path) == 0)
        order.parts_.push_back({.path = std::move(path), .descending = true});
      continue;
    }
    TERRANE_RETURN_IF_ERROR(CheckSortPath(field.name));
    const int64_t direction = field.value.ToInt64().value_or(0);
    if (direction != 1 && direction != -1)
      return Mistaken({field.value.IsNumber() ? Flaw::kValue : Flaw::kType, "", "$sort"}, "sort field '", field.name,
                      "' must be 1 or -1");
    if (const auto earlier = std::ranges::find(order.parts_, field.name, &Part::path); earlier == order.parts_.end()) {
      order.parts_.push_back({.path = std::string(field.name), .descending = direction == -1});
    } else if (repeated == Repeated::kLastDirection) {
      earlier->descending = direction == -1;
    }
  }
  if (order.parts_.empty()) return Mistaken({Flaw::kEmpty}, "a sort order needs at least one field");
  return order;
}

std::string SortOrder::ToBson() const {
  Builder spec;
  for (const Part& part : parts_) spec.Append(part.path, part.descending ? -1 : 1);
  return spec.Finish();
}

std::string SortOrder::ToString() const {
  return ToRelaxedJson(ToBson());
}

std::string SortOrder::KeyOf(std::string_view document) const {
  std::string key;
  SetKey(document, &key);
  return key;
}

void SortOrder::SetKey(std::string_view document, std::string* key) const {
  key->clear();
  for (const Part& part : parts_) {
    const SortStop stop = FollowSortPath(document, part.path);
    if (stop.expands) {
      *key = ArraySortKey(parts_, document).Join();
      return;
    }
    AppendSortKey(part, stop.value, key);
  }
}

int SortOrder::Compare(std::string_view a, std::string_view b) const {
  return KeyOf(a).compare(KeyOf(b));
}

void AppendKeyDescending(ValueView value, std::string* out) {
  const size_t start = out->size();
  AppendKey(value, out);
  for (char& byte : std::span(*out).subspan(start)) byte = static_cast<char>(~byte);
}

}  // namespace terrane::document
