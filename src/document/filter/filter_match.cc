// Evaluates filters: finds the values at a path and checks the conditions on them.
#include <algorithm>
#include <cmath>
#include <functional>

#include "document/expression/field_finder.h"
#include "document/expression/plain_numbers.h"
#include "document/filter/filter_node.h"
#include "document/filter/whole_part.h"
#include "document/number.h"

namespace terrane::document {
namespace {

using Kind = FilterNode::Kind;

bool IsNaN(ValueView value) {
  if (value.type() == Type::kDouble) return std::isnan(value.AsDouble());
  return value.type() == Type::kDecimal128 && TakeApart(value.AsDecimal128()).kind == DecimalParts::Kind::kNaN;
}

bool Includes(Kind kind, int order) {
  switch (kind) {
    case Kind::kEqual:
      return order == 0;
    case Kind::kGreater:
      return order > 0;
    case Kind::kGreaterOrEqual:
      return order >= 0;
    case Kind::kLess:
      return order < 0;
    case Kind::kLessOrEqual:
      return order <= 0;
    default:
      return false;
  }
}

// Compares two values. They must have the same type rank, except that MinKey and MaxKey compare with everything.
bool Holds(Kind kind, ValueView value, ValueView operand) {
  if (const std::optional<int> order = OrderOfPlainNumbers(value, operand)) return Includes(kind, *order);
  if (TypeRank(value.type()) != TypeRank(operand.type())) {
    bool any_rank = operand.type() == Type::kMinKey || operand.type() == Type::kMaxKey;
    return any_rank && Includes(kind, Compare(value, operand));
  }
  if (value.type() == Type::kRegex) return Includes(kind, SameRegex(value, operand) ? 0 : Compare(value, operand));
  if (IsNaN(value) || IsNaN(operand)) return IsNaN(value) && IsNaN(operand) && Includes(kind, 0);
  return Includes(kind, Compare(value, operand));
}

bool HasType(const FilterNode& node, ValueView value) {
  if (node.any_number && value.IsNumber()) return true;
  return std::find(node.types.begin(), node.types.end(), value.type()) != node.types.end();
}

bool ModMatches(const FilterNode& node, ValueView value) {
  if (!value.IsNumber()) return false;
  const std::optional<int64_t> whole = WholePartOf(value);
  if (!whole) return false;
  // INT64_MIN % -1 overflows.
  return (node.divisor == -1 ? 0 : *whole % node.divisor) == node.number;
}

bool HasSize(std::string_view array, int64_t size) {
  for ([[maybe_unused]] const Field& field : Fields(array)) {
    if (--size < 0) return false;
  }
  return size == 0;
}

// Whether an element meets the conditions of $elemMatch.
bool ElementMatches(const FilterNode& node, ValueView element) {
  if (node.kind == Kind::kElementMatches) return MatchesValue(*node.children[0], element);
  return element.IsContainer() && MatchesDocument(*node.children[0], element.AsDocument());
}

bool ElementsMatch(const FilterNode& node, std::string_view array) {
  for (const Field& field : Fields(array)) {
    if (ElementMatches(node, field.value)) return true;
  }
  return false;
}

// For a missing field. It counts as null but not as undefined, and lies between MinKey and MaxKey like every value.
bool HoldsForMissing(Kind kind, ValueView operand) {
  if (operand.type() == Type::kMinKey) return kind == Kind::kGreater || kind == Kind::kGreaterOrEqual;
  if (operand.type() == Type::kMaxKey) return kind == Kind::kLess || kind == Kind::kLessOrEqual;
  return operand.type() == Type::kNull && Includes(kind, 0);
}

bool IsListed(const FilterNode& node, ValueView value) {
  return std::binary_search(node.values.begin(), node.values.end(), value,
                            [](ValueView a, ValueView b) { return CompareQuickly(a, b) < 0; });
}

// Whether the condition holds for this value. nullopt means a missing field.
bool ConditionHolds(const FilterNode& node, const std::optional<ValueView>& value) {
  switch (node.kind) {
    case Kind::kExists:
      return value.has_value() == (node.number != 0);
    case Kind::kEqual:
    case Kind::kGreater:
    case Kind::kGreaterOrEqual:
    case Kind::kLess:
    case Kind::kLessOrEqual:
      if (value && node.collation.Affects(*value)) return Holds(node.kind, node.collation.Fold(*value), node.values[0]);
      return value ? Holds(node.kind, *value, node.values[0]) : HoldsForMissing(node.kind, node.values[0]);
    case Kind::kIn:
      if (value && node.collation.Affects(*value) ? IsListed(node, node.collation.Fold(*value))
                                                  : IsListed(node, value.value_or(ValueView())))
        return true;
      return value && std::any_of(node.children.begin(), node.children.end(),
                                  [&](const auto& regex) { return RegexMatches(*regex, *value); });
    case Kind::kType:
      return value && HasType(node, *value);
    case Kind::kRegex:
      return value && RegexMatches(node, *value);
    case Kind::kMod:
      return value && ModMatches(node, *value);
    case Kind::kSize:
      return value && value->type() == Type::kArray && HasSize(value->AsDocument(), node.number);
    case Kind::kElementMatches:
    case Kind::kDocumentMatches:
      return value && value->type() == Type::kArray && ElementsMatch(node, value->AsDocument());
    case Kind::kBits:
    case Kind::kProperty:
      return value && node.test(*value);
    case Kind::kRegion:
      return value && node.region->Matches(*value);
    case Kind::kText:
    case Kind::kNear:
    case Kind::kSchema:
    case Kind::kNothing:
    case Kind::kExpression:
    case Kind::kAnd:
    case Kind::kOr:
    case Kind::kNor:
      return false;
  }
  return false;
}

// $exists, $size and $elemMatch apply to the array only, all others also to its elements.
bool LooksIntoArrays(Kind kind) {
  return kind != Kind::kExists && kind != Kind::kSize && kind != Kind::kElementMatches &&
         kind != Kind::kDocumentMatches && kind != Kind::kProperty;
}

bool AtLeaf(const FilterNode& node, ValueView value) {
  if (ConditionHolds(node, value)) return true;
  if (value.type() != Type::kArray || !LooksIntoArrays(node.kind)) return false;
  const ValueView operand =
      node.kind >= Kind::kEqual && node.kind <= Kind::kLessOrEqual ? node.values[0].view() : ValueView();
  for (const Field& element : Fields(value.AsDocument())) {
    const std::optional<int> order = OrderOfPlainNumbers(element.value, operand);
    if (order ? Includes(node.kind, *order) : ConditionHolds(node, element.value)) return true;
  }
  return false;
}

bool IsIndex(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) { return c >= '0' && c <= '9'; }) &&
         (name.size() == 1 || name[0] != '0');
}

bool InDocument(const FilterNode& node, std::string_view doc, std::string_view path);

// `path` is the rest after the name of the array. Elements that are not documents have no fields, not even missing
// ones. If the path ends with an index, the condition applies to that element only, not to its own elements.
bool InArray(const FilterNode& node, std::string_view array, std::string_view path) {
  size_t dot = path.find('.');
  std::string_view head = path.substr(0, dot);
  bool index = IsIndex(head);
  for (const Field& element : Fields(array)) {
    if (element.value.type() == Type::kDocument && InDocument(node, element.value.AsDocument(), path)) return true;
    if (!index || element.name != head) continue;
    if (dot == path.npos) {
      if (ConditionHolds(node, element.value)) return true;
    } else if (element.value.type() == Type::kDocument) {
      if (InDocument(node, element.value.AsDocument(), path.substr(dot + 1))) return true;
    } else if (element.value.type() == Type::kArray) {
      if (InArray(node, element.value.AsDocument(), path.substr(dot + 1))) return true;
    }
  }
  return false;
}

// `value` is the field that the path names first.
bool InField(const FilterNode& node, const std::optional<ValueView>& value, std::string_view path, size_t dot) {
  if (!value) return ConditionHolds(node, std::nullopt);
  if (dot == path.npos) return AtLeaf(node, *value);
  std::string_view rest = path.substr(dot + 1);
  if (value->type() == Type::kDocument) return InDocument(node, value->AsDocument(), rest);
  if (value->type() == Type::kArray) return InArray(node, value->AsDocument(), rest);
  return ConditionHolds(node, std::nullopt);
}

bool InDocument(const FilterNode& node, std::string_view doc, std::string_view path) {
  const size_t dot = path.find('.');
  return InField(node, FindDirect(doc, path.substr(0, dot)), path, dot);
}

// Whether a condition holds, and the index of the element that meets it.
struct FoundElement {
  bool holds = false;
  std::optional<size_t> index;
};

FoundElement FindInDocument(const FilterNode& node, std::string_view doc, std::string_view path);

// The path ends with this array.
FoundElement FindAtLeaf(const FilterNode& node, ValueView array) {
  size_t index = 0;
  for (const Field& element : Fields(array.AsDocument())) {
    const bool holds = LooksIntoArrays(node.kind) ? ConditionHolds(node, element.value)
                                                  : node.children.size() == 1 && ElementMatches(node, element.value);
    if (holds) return {.holds = true, .index = index};
    ++index;
  }
  return {.holds = ConditionHolds(node, array), .index = std::nullopt};
}

// Like InArray. An element that the path names by its index does not count as found: the filter did not search for it.
FoundElement FindInArray(const FilterNode& node, std::string_view array, std::string_view path) {
  const size_t dot = path.find('.');
  const std::string_view head = path.substr(0, dot);
  const bool by_index = IsIndex(head);
  size_t index = 0;
  for (const Field& element : Fields(array)) {
    if (element.value.type() == Type::kDocument && InDocument(node, element.value.AsDocument(), path)) {
      return {.holds = true, .index = index};
    }
    ++index;
    if (!by_index || element.name != head) continue;
    FoundElement found;
    if (dot == path.npos) {
      found.holds = ConditionHolds(node, element.value);
    } else if (element.value.type() == Type::kDocument) {
      found = FindInDocument(node, element.value.AsDocument(), path.substr(dot + 1));
    } else if (element.value.type() == Type::kArray) {
      found = FindInArray(node, element.value.AsDocument(), path.substr(dot + 1));
    }
    if (found.holds) return found;
  }
  return {};
}

FoundElement FindInDocument(const FilterNode& node, std::string_view doc, std::string_view path) {
  const size_t dot = path.find('.');
  const std::optional<ValueView> value = FindDirect(doc, path.substr(0, dot));
  if (value && value->type() == Type::kArray) {
    return dot == path.npos ? FindAtLeaf(node, *value) : FindInArray(node, value->AsDocument(), path.substr(dot + 1));
  }
  if (value && value->type() == Type::kDocument && dot != path.npos) {
    return FindInDocument(node, value->AsDocument(), path.substr(dot + 1));
  }
  return {.holds = ConditionHolds(node, dot == path.npos ? value : std::nullopt), .index = std::nullopt};
}

std::optional<size_t> FindElement(const FilterNode& node, std::string_view doc) {
  if (node.kind == Kind::kAnd) {
    std::optional<size_t> last;
    for (const auto& child : node.children) {
      if (const std::optional<size_t> index = FindElement(*child, doc)) last = index;
    }
    return last;
  }
  if (node.kind == Kind::kOr && node.children.size() == 1) return FindElement(*node.children[0], doc);
  if (node.is_logical() || (node.kind == Kind::kExists && node.number == 0)) return std::nullopt;
  return FindInDocument(node, doc, node.path).index;
}

// The same choice of conditions as in FindElement.
bool MayFindElement(const FilterNode& node, std::string_view field) {
  if (node.kind == Kind::kAnd || (node.kind == Kind::kOr && node.children.size() == 1)) {
    return std::any_of(node.children.begin(), node.children.end(),
                       [&](const auto& child) { return MayFindElement(*child, field); });
  }
  if (node.is_logical() || (node.kind == Kind::kExists && node.number == 0)) return false;
  return node.path.substr(0, node.path.find('.')) == field;
}

template <typename Matches>
bool Combine(const FilterNode& node, Matches matches) {
  auto child_matches = [&](const std::unique_ptr<FilterNode>& child) { return matches(*child); };
  if (node.kind == Kind::kAnd) return std::all_of(node.children.begin(), node.children.end(), child_matches);
  bool any = std::any_of(node.children.begin(), node.children.end(), child_matches);
  return any == (node.kind == Kind::kOr);
}

// `fields` is null for a condition that stands alone, which has nothing to gain from it.
bool MatchesFields(const FilterNode& node, std::string_view doc, FieldFinder* fields) {
  if (node.is_logical()) {
    const auto all = [&](FieldFinder* finder) {
      return Combine(node, [&](const FilterNode& child) { return MatchesFields(child, doc, finder); });
    };
    if (fields != nullptr || node.children.size() < 2) return all(fields);
    FieldFinder shared;
    return all(&shared);
  }
  if (node.kind == Kind::kSchema || node.kind == Kind::kText || node.kind == Kind::kNear)
    return node.test && node.test({Type::kDocument, doc});
  const size_t dot = node.path.find('.');
  const std::string_view name = std::string_view(node.path).substr(0, dot);
  const std::optional<ValueView> value = fields != nullptr ? fields->Find(doc, name) : FindDirect(doc, name);
  // $exists: false holds if there is no value at all. It does not hold because one of several values is missing.
  if (node.kind == Kind::kExists && node.number == 0) {
    static const auto& exists = *new FilterNode{.kind = Kind::kExists, .number = 1};
    return !InField(exists, value, node.path, dot);
  }
  return InField(node, value, node.path, dot);
}

}  // namespace

bool MatchesDocument(const FilterNode& node, std::string_view doc) {
  return MatchesFields(node, doc, nullptr);
}

std::optional<size_t> Filter::MatchedIndex(std::string_view doc) const {
  return FindElement(*root_, doc);
}

bool Filter::MayMatchElement(std::string_view field) const {
  return MayFindElement(*root_, field);
}

absl::StatusOr<bool> CheckDocument(const FilterNode& node, std::string_view doc) {
  if (node.kind == Kind::kExpression) {
    // $rand depends on the document, so that a repeated request matches the same ones.
    const uint64_t seed = node.expression->uses_random() ? std::hash<std::string_view>()(doc) : 0;
    Evaluation evaluation(node.number, seed ^ static_cast<uint64_t>(node.number), node.collation);
    evaluation.Begin(doc);
    const absl::StatusOr<std::optional<ValueView>> value = node.expression->Evaluate(&evaluation);
    if (!value.ok()) return value.status();
    return IsTrue(*value);
  }
  if (!node.is_logical()) return MatchesDocument(node, doc);
  // The first child that decides ends the search: a false one for $and, a true one for $or and $nor.
  const bool decisive = node.kind != Kind::kAnd;
  for (const std::unique_ptr<FilterNode>& child : node.children) {
    const absl::StatusOr<bool> matches = CheckDocument(*child, doc);
    if (!matches.ok()) return matches.status();
    if (*matches == decisive) return node.kind == Kind::kOr;
  }
  return node.kind != Kind::kOr;
}

bool HasExpressions(const FilterNode& node) {
  if (node.kind == Kind::kExpression) return true;
  return node.is_logical() && std::any_of(node.children.begin(), node.children.end(),
                                          [](const auto& child) { return HasExpressions(*child); });
}

bool MatchesValue(const FilterNode& node, ValueView value) {
  if (node.is_logical()) {
    return Combine(node, [&](const FilterNode& child) { return MatchesValue(child, value); });
  }
  return ConditionHolds(node, value);
}

bool MatchesField(const FilterNode& node, ValueView value) {
  if (node.is_logical()) {
    return Combine(node, [&](const FilterNode& child) { return MatchesField(child, value); });
  }
  return AtLeaf(node, value);
}

}  // namespace terrane::document
