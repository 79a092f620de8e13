#include "storage/planner/partial_index.h"

#include <algorithm>

#include "document/filter/filter_node.h"
#include "storage/planner/stored_bounds.h"

namespace terrane::search {

namespace {

using document::FilterNode;

// For operators whose bounds are not exact, such as $type and the comparison with null.
bool IsNarrowerOperator(const FilterNode& known, const FilterNode& needed) {
  using enum FilterNode::Kind;
  if (known.path != needed.path || known.collation != needed.collation || !known.children.empty()) return false;
  if (known.kind != needed.kind && (known.kind != kEqual || needed.kind != kIn)) return false;
  const auto less = [](const document::Value& a, const document::Value& b) { return document::Compare(a, b) < 0; };
  const auto is_allowed = [&](document::Type type) { return std::ranges::count(needed.types, type) > 0; };
  return std::ranges::includes(needed.values, known.values, less) && known.number == needed.number &&
         std::ranges::all_of(known.types, is_allowed) && (needed.any_number || !known.any_number);
}

struct Implication {
  bool Holds(const Conditions& conditions, const FilterNode& needed) const {
    const auto holds = [&](const auto& child) { return Holds(conditions, *child); };
    if (needed.kind == FilterNode::Kind::kAnd) return std::ranges::all_of(needed.children, holds);
    if (needed.kind == FilterNode::Kind::kOr ? std::ranges::any_of(needed.children, holds)
                                             : OfOperator(conditions, needed))
      return true;
    const auto in_alternative = [&](const Conjunction& one) { return Holds(PointersTo(one), needed); };
    return std::ranges::any_of(conditions, [&](const Condition* any) {
      return !any->alternatives.empty() && std::ranges::all_of(any->alternatives, in_alternative);
    });
  }

  bool OfOperator(const Conditions& conditions, const FilterNode& needed) const {
    if (needed.kind == FilterNode::Kind::kExists) return needed.number != 0 && NeedsField(conditions, needed.path);
    const Conjunction bounds = ForCollation(PointersTo(ConditionsOf(needed, stored)), stored, asked);
    return std::ranges::any_of(conditions, [&](const Condition* known) {
      return Implies(*known, bounds[0]) ||
             (known->source != nullptr && known->element == nullptr && IsNarrowerOperator(*known->source, needed));
    });
  }

  document::Collation asked;
  document::Collation stored;
};

}  // namespace

bool NeedsField(const Conditions& conditions, const std::string& path) {
  return std::ranges::any_of(conditions, [&](const Condition* one) {
    const std::optional<Bounds>& bounds = one->elements || path.find('.') != path.npos ? one->elements : one->single;
    return one->path == path && bounds && bounds->present;
  });
}

bool Implies(const Condition& known, const Condition& other) {
  return known.path == other.path && known.elements && other.elements && other.elements->exact &&
         other.elements->tests.empty() && Includes(other.elements->values, known.elements->values);
}

bool HasAllMatches(const document::IndexKey& key, const Conditions& conditions, document::Collation asked) {
  const std::optional<document::Filter>& filter = key.filter();
  return !filter || Implication{asked, key.collation()}.Holds(conditions, filter->root());
}

}  // namespace terrane::search
