#include "document/filter/filter_parts.h"

#include <algorithm>

#include "common/base/strings.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/filter/filter_node.h"

namespace terrane::document {
namespace {

// The longest $in on the path that every match must meet, at the top level or in $and. Refers to the filter's bytes.
std::string_view LongestList(std::string_view filter, std::string_view path) {
  std::string_view longest;
  const auto consider = [&longest](std::string_view list) {
    if (list.size() > longest.size()) longest = list;
  };
  for (const Field& field : Fields(filter)) {
    if (field.name == "$and" && field.value.type() == Type::kArray) {
      for (const Field& element : Fields(field.value.AsDocument())) {
        if (element.value.type() == Type::kDocument) consider(LongestList(element.value.AsDocument(), path));
      }
    } else if (field.name == path && HoldsOperators(field.value)) {
      const std::optional<ValueView> in = FindDirect(field.value.AsDocument(), "$in");
      if (in && in->type() == Type::kArray) consider(in->AsDocument());
    }
  }
  return longest;
}

// Appends the document, but with `replacement` instead of the array `value`, which lies somewhere in it.
void AppendReplaced(std::string_view doc, std::string_view value, std::string_view replacement, std::string* out) {
  const size_t start = OpenDocument(out);
  for (const Field& field : Fields(doc)) {
    const char* begin = field.element.data();
    if (value.data() < begin || value.data() >= begin + field.element.size()) {
      out->append(field.element);
      continue;
    }
    AppendElementHead(static_cast<uint8_t>(field.value.type()), field.name, out);
    if (field.value.bytes().data() == value.data()) {
      out->append(replacement);
    } else {
      AppendReplaced(field.value.AsDocument(), value, replacement, out);
    }
  }
  CloseDocument(start, out);
}

struct Keyed {
  std::string key;
  ValueView value;
};

// The values of the list in key order. Empty if the list contains a regular expression.
std::vector<Keyed> SortByKey(const ShardKeyPattern& pattern, size_t field, std::string_view prefix,
                             std::string_view list) {
  std::vector<Keyed> keyed;
  for (const Field& element : Fields(list)) {
    if (element.value.type() == Type::kRegex) return {};
    keyed.push_back({StrCat(prefix, pattern.EncodeField(field, element.value)), element.value});
  }
  std::ranges::sort(keyed, {}, &Keyed::key);
  return keyed;
}

}  // namespace

std::vector<FilterPart> CutFilter(const ShardKeyPattern& pattern, const Filter& filter, std::string_view bson,
                                  size_t values) {
  if (FindDirect(bson, kCollationOperator)) return {};  // a text also matches those with other keys
  if (pattern.has_arrays()) return {};                  // their range needs the whole list
  std::string prefix;
  std::string_view list;
  std::vector<Keyed> keyed;
  for (size_t i = 0; i < pattern.paths().size() && keyed.empty(); ++i) {
    list = LongestList(bson, pattern.paths()[i]);
    if (const std::optional<ValueView> pinned = filter.PinnedValue(pattern.paths()[i])) {
      prefix += pattern.EncodeField(i, *pinned);
    } else {
      keyed = SortByKey(pattern, i, prefix, list);
      if (keyed.empty()) return {};
    }
  }
  // Each part repeats the rest of the filter, so limit their number.
  const size_t rest = bson.size() - list.size();
  const size_t most = std::min(keyed.size() / values, list.size() / rest + 1);
  if (most < 2) return {};
  const size_t each = keyed.size() / most;

  std::vector<FilterPart> parts;
  for (size_t begin = 0, end = 0; begin < keyed.size(); begin = end) {
    ArrayBuilder some;
    // Values with the same key must be in the same part.
    for (; end < keyed.size() && (end - begin < each || keyed[end].key == keyed[end - 1].key); ++end) {
      some.Add(keyed[end].value);
    }
    FilterPart& part = parts.emplace_back();
    if (begin > 0) part.from = keyed[begin].key;
    AppendReplaced(bson, list, some.Finish(), &part.filter);
  }
  return parts;
}

}  // namespace terrane::document
