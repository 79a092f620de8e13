#include "document/update/written_paths.h"

#include <algorithm>
#include <optional>
#include <unordered_set>
#include <vector>

#include "document/builder.h"
#include "document/validate.h"

namespace terrane::document {
namespace {

using Node = UpdateTree::Node;

constexpr std::string_view kShorterMark = "l";
constexpr size_t kEmptyDocumentBytes = 5;

bool IsSameValue(ValueView a, ValueView b) {
  return a.type() == b.type() && a.bytes() == b.bytes();
}

// Of an object or array that is taken apart, and not set as a whole. Returns how many of its children have changed.
size_t AddPathsOfChildren(const Node& node, Builder* paths) {
  const bool is_array = UpdateTree::IsArray(node);
  Fields::Iterator old = Fields(node.value.bytes()).begin();
  size_t changed = 0;
  for (size_t i = 0; i < node.children.size(); ++i) {
    const Node& child = node.children[i];
    const std::optional<ValueView> before = old != std::default_sentinel ? std::optional(old->value) : std::nullopt;
    if (before) ++old;
    if (!child.is_set && !child.is_removed && !child.is_taken_apart) continue;  // also what pads an array
    const std::string name = is_array ? std::to_string(i) : std::string(child.name);
    if (child.is_removed || !before) {
      if (child.is_removed && !before) continue;
      paths->Append(name, !child.is_removed);
    } else if (child.is_set) {
      if (child.is_taken_apart ? UpdateTree::BytesOf(child) == before->bytes() && child.value.type() == before->type()
                               : IsSameValue(child.value, *before))
        continue;
      paths->Append(name, true);
    } else {
      Builder within;
      const size_t count = AddPathsOfChildren(child, &within);
      if (count == 0) continue;
      (count > 1 && child.selects_several) || node.selects_several ? paths->Append(name, true)
                                                                   : paths->Append(name, within);
    }
    ++changed;
  }
  return changed;
}

// The paths within an object or array. MongoDB names a value as a whole where its log would not be shorter otherwise, so
// `bytes` follows the size of such a log.
struct Difference {
  void Set(std::string_view name, size_t name_bytes, ValueView value) {
    paths.Append(name, true);
    bytes += name_bytes + 2 + value.bytes().size();
  }
  // Returns whether it has set the value as a whole.
  bool Change(std::string_view name, bool in_array, ValueView before, ValueView after);

  Builder paths;
  size_t bytes = kEmptyDocumentBytes;
};

constexpr size_t kBytesOfSection = 3 + kEmptyDocumentBytes;

Difference OfObjects(std::string_view before, std::string_view after) {
  Difference difference;
  // A path can name only the first of several fields.
  if (RepeatedName(before) || RepeatedName(after)) {
    difference.bytes += after.size();
    return difference;
  }
  bool has_updates = false;
  bool has_removals = false;
  std::optional<std::unordered_set<std::string_view>> remaining;
  Fields::Iterator next = Fields(after).begin();
  for (const Field& old : Fields(before)) {
    if (next != std::default_sentinel && next->name == old.name) {
      if (next->element != old.element && difference.Change(old.name, false, old.value, next->value))
        has_updates = true;
      ++next;
      continue;
    }
    if (!remaining) {
      remaining.emplace();
      for (const Field& field : Fields(after)) remaining->insert(field.name);
    }
    if (remaining->contains(old.name)) continue;  // it has changed its place, and is set there
    difference.paths.Append(old.name, false);
    difference.bytes += old.name.size() + 3;
    has_removals = true;
  }
  for (const bool has_section : {has_updates, has_removals, next != std::default_sentinel})
    difference.bytes += has_section ? kBytesOfSection : 0;
  for (; next != std::default_sentinel; ++next) difference.Set(next->name, next->name.size(), next->value);
  return difference;
}

Difference OfArrays(std::string_view before, std::string_view after) {
  constexpr size_t kBytesOfArrayMark = 4;
  constexpr size_t kBytesOfNewSize = 7;
  Difference difference;
  difference.bytes += kBytesOfArrayMark;
  Fields::Iterator old = Fields(before).begin();
  size_t size = 0;
  for (const Field& element : Fields(after)) {
    const std::string name = std::to_string(size++);
    if (old == std::default_sentinel) {
      difference.Set(name, name.size() + 1, element.value);
      continue;
    }
    if (!IsSameValue(old->value, element.value)) difference.Change(name, true, old->value, element.value);
    ++old;
  }
  if (old == std::default_sentinel) return difference;
  difference.paths.AppendNull(kShorterMark);
  difference.bytes += kBytesOfNewSize;
  return difference;
}

bool Difference::Change(std::string_view name, bool in_array, ValueView before, ValueView after) {
  if (after.IsContainer() && before.type() == after.type()) {
    const Difference within = (after.type() == Type::kArray ? OfArrays : OfObjects)(before.bytes(), after.bytes());
    if (within.bytes < after.bytes().size()) {
      paths.Append(name, within.paths);
      bytes += name.size() + 3 + within.bytes;
      return false;
    }
  }
  Set(name, name.size() + (in_array ? 1 : 0), after);
  return true;
}

class Description {
 public:
  explicit Description(bool explains) : explains_(explains) {}

  void Add(std::string_view paths, ValueView container) {
    const bool is_array = container.type() == Type::kArray;
    Fields::Iterator field = Fields(container.bytes()).begin();
    int32_t index = 0;
    for (const Field& path : Fields(paths)) {
      const bool is_shorter = is_array && path.name == kShorterMark;
      const bool is_removed = path.value.type() == Type::kBool && !path.value.AsBool();
      const auto is_there = [&] { return is_array ? std::to_string(index) == path.name : field->name == path.name; };
      for (; !is_removed && field != std::default_sentinel && !is_there(); ++field) ++index;
      if (is_shorter) {
        truncated_.Add(Builder().Append("field", NamePath()).Append("newSize", index));
        continue;
      }
      parts_.push_back({path.name, is_array ? std::optional(index) : std::nullopt});
      if (is_removed) {
        removed_.Add(NamePath());
      } else if (field != std::default_sentinel && path.value.type() == Type::kDocument) {
        Add(path.value.bytes(), field->value);
      } else if (field != std::default_sentinel) {
        updated_.Append(NamePath(), field->value);
      }
      parts_.pop_back();
    }
  }

  std::string Finish() const {
    Builder all;
    all.Append("updatedFields", updated_).Append("removedFields", removed_).Append("truncatedArrays", truncated_);
    if (explains_) all.Append("disambiguatedPaths", explained_);
    return all.Finish();
  }

 private:
  struct Part {
    std::string_view name;
    std::optional<int32_t> index;
  };

  // Returns the path of parts_, and explains it if needed.
  std::string NamePath() {
    std::string path;
    bool is_ambiguous = false;
    for (const Part& part : parts_) {
      const bool is_first = &part == parts_.data();
      const bool is_number = !part.name.empty() && part.name.find_first_not_of("0123456789") == std::string_view::npos;
      is_ambiguous =
          is_ambiguous || part.name.find('.') != std::string_view::npos || (is_number && !part.index && !is_first);
      path.append(is_first ? "" : ".").append(part.name);
    }
    if (!explains_ || !is_ambiguous) return path;
    ArrayBuilder parts;
    for (const Part& part : parts_) part.index ? parts.Add(*part.index) : parts.Add(part.name);
    explained_.Append(path, parts);
    return path;
  }

  const bool explains_;
  std::vector<Part> parts_;
  Builder updated_;
  ArrayBuilder removed_;
  ArrayBuilder truncated_;
  Builder explained_;
};

}  // namespace

std::string PathsOfOperators(const Node& root) {
  Builder paths;
  AddPathsOfChildren(root, &paths);
  return paths.Finish();
}

std::string PathsOfDifferences(std::string_view before, std::string_view after) {
  constexpr size_t kBytesAroundLog = 15;
  const Difference difference = OfObjects(before, after);
  return difference.bytes + kBytesAroundLog < after.size() ? difference.paths.Finish() : Builder().Finish();
}

bool IsReplacement(std::string_view paths) {
  return paths.size() <= kEmptyDocumentBytes;
}

std::string DescribePaths(std::string_view paths, std::string_view after, bool explains) {
  Description description(explains);
  description.Add(paths, {Type::kDocument, after});
  return description.Finish();
}

}  // namespace terrane::document
