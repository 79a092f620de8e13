#include "storage/planner/conditions.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "common/base/strings.h"
#include "storage/planner/operator_bounds.h"

namespace terrane::search {
namespace {

using document::FilterNode;
using document::Type;

// So many fields of an $or get bounds that hold for all of it.
constexpr size_t kMostCommonFields = 8;

struct Within {
  std::string prefix;  // of the paths
  document::Collation collation;
  WantsBounds wants;
};

void AddConditions(const FilterNode& node, const Within& within, Conjunction* out);

Conjunction ConjunctionOf(const FilterNode& node, const Within& within) {
  Conjunction all;
  AddConditions(node, within, &all);
  return all;
}

// What all conditions together say about one field.
Condition OfField(const Conjunction& conjunction, const std::string& path) {
  const Conditions all = PointersTo(conjunction);
  Condition result{.path = path, .single = SingleBounds(all, path)};
  if (const Conditions usable = ElementConditions(all, path); !usable.empty()) result.elements = usable[0]->elements;
  if (result.elements && all.size() > 1) result.elements->exact = false;
  return result;
}

std::optional<Bounds> AnyOf(const Conjunction& alternatives, std::optional<Bounds> Condition::*which) {
  Bounds all{.values = {}, .exact = true, .present = true};
  for (const Condition& alternative : alternatives) {
    const std::optional<Bounds>& one = alternative.*which;
    if (!one) return std::nullopt;
    all.values.insert(all.values.end(), one->values.begin(), one->values.end());
    all.exact = all.exact && one->exact && one->tests.empty();
    all.present = all.present && one->present;
    all.negated = all.negated || one->negated;
  }
  all.values = Union(std::move(all.values));
  return all;
}

void AddAlternatives(std::vector<Conjunction> alternatives, Conjunction* out) {
  if (alternatives.size() <= 1) {
    for (Conjunction& only : alternatives) std::ranges::move(only, std::back_inserter(*out));
    return;
  }
  std::set<std::string> paths;
  for (const Condition& first : alternatives[0]) {
    if (first.single && paths.size() < kMostCommonFields) paths.insert(first.path);
  }
  for (const std::string& path : paths) {
    Conjunction each;
    bool has_others = false;
    for (const Conjunction& one : alternatives) {
      each.push_back(OfField(one, path));
      has_others = has_others || std::ranges::any_of(one, [&](const Condition& part) { return part.path != path; });
    }
    out->push_back({.path = path,
                    .single = AnyOf(each, &Condition::single),
                    .elements = AnyOf(each, &Condition::elements),
                    .implied = has_others});
    if (!has_others) return;
  }
  out->push_back({.alternatives = std::move(alternatives)});
}

// Each document has an entry. If none of its entries lies in exact bounds, one lies outside.
std::optional<Bounds> Outside(const std::optional<Bounds>& bounds, bool exact) {
  if (!bounds || !bounds->exact || !bounds->tests.empty()) return std::nullopt;
  Bounds outside = BoundsOf(Complement(bounds->values), exact);
  outside.negated = true;
  return outside;
}

void AddNegations(const FilterNode& node, const Within& within, Conjunction* out) {
  for (const auto& child : node.children) {
    const Conjunction negated = ConjunctionOf(*child, within);
    const Condition field = negated.empty() ? Condition() : OfField(negated, negated[0].path);
    Condition& added = out->emplace_back();
    added = {.path = field.path, .single = Outside(field.single, true), .elements = Outside(field.elements, false)};
    if (!added.single && field.single && field.single->exact && !node.path.empty())
      added.single = Bounds{.tests = {&node}, .exact = true};
  }
}

void BindToElement(const FilterNode& match, Conjunction* parts) {
  for (Condition& part : *parts) {
    if (document::HasNumber(part.path)) part = {};
    part.element = &match;
    if (part.single) part.single->exact = false;
    if (part.elements) part.elements->exact = false;
    for (Conjunction& alternative : part.alternatives) BindToElement(match, &alternative);
  }
}

void AddElementMatch(const FilterNode& node, const Within& within, Conjunction* out) {
  Condition array{.path = within.prefix + node.path, .single = BoundsOf({ValuesOfType(Type::kArray)})};
  const bool by_value = node.kind == FilterNode::Kind::kElementMatches;
  Conjunction parts = ConjunctionOf(*node.children[0], by_value ? within : Within{array.path + ".", within.collation});
  if (by_value) {
    array.elements = SingleBounds(PointersTo(parts), array.path);
    array.elements->present = true;
    parts.clear();
  }
  parts.push_back(std::move(array));
  BindToElement(node, &parts);
  std::ranges::move(parts, std::back_inserter(*out));
}

void AddExpression(document::ValueView spec, document::Collation collation, Conjunction* out) {
  if (spec.type() != Type::kDocument) return;
  const auto op = document::Fields(spec.AsDocument()).begin();
  if (op == std::default_sentinel || op->value.type() != Type::kArray) return;
  if (op->name != "$and" && op->name != "$or") return out->push_back(ConditionOfComparison(*op, collation));
  std::vector<Conjunction> alternatives;
  for (const document::Field& operand : document::Fields(op->value.AsDocument()))
    AddExpression(operand.value, collation, op->name == "$and" ? out : &alternatives.emplace_back());
  AddAlternatives(std::move(alternatives), out);
}

void AddConditions(const FilterNode& node, const Within& within, Conjunction* out) {
  using enum FilterNode::Kind;
  switch (node.kind) {
    case kAnd:
      for (const auto& child : node.children) AddConditions(*child, within, out);
      return;
    case kOr: {
      std::vector<Conjunction> alternatives;
      alternatives.reserve(node.children.size());
      for (const auto& child : node.children) alternatives.push_back(ConjunctionOf(*child, within));
      return AddAlternatives(std::move(alternatives), out);
    }
    case kNor:
      return AddNegations(node, within, out);
    case kElementMatches:
    case kDocumentMatches:
      return AddElementMatch(node, within, out);
    case kExpression:
      out->emplace_back();  // the expression itself
      return AddExpression(node.values[0], node.collation, out);
    default:
      std::string path = within.prefix + node.path;
      const bool is_wanted = node.kind != kIn || !within.wants || within.wants(path);
      out->emplace_back(is_wanted ? ConditionOfOperator(node, within.collation) : Condition()).path = std::move(path);
      out->back().source = &node;
  }
}

}  // namespace

Conjunction ConditionsOf(const document::Filter& filter, const WantsBounds& wants) {
  return ConjunctionOf(filter.root(), {"", document::CollationOf(filter), wants});
}

Conjunction ConditionsOf(const FilterNode& node, document::Collation collation) {
  return ConjunctionOf(node, {"", collation});
}

Conditions PointersTo(const Conjunction& conjunction) {
  Conditions all;
  all.reserve(conjunction.size());
  for (const Condition& one : conjunction) all.push_back(&one);
  return all;
}

Bounds SingleBounds(const Conditions& conditions, std::string_view path) {
  Bounds all{.exact = true};
  std::vector<Interval> outside;
  for (const Condition* one : conditions) {
    if (one->path != path || !one->single) {
      all.exact = all.exact && one->implied;
      continue;
    }
    const Bounds& bounds = *one->single;
    // Thousands of $ne would each cost as much as all before them.
    if (ArePoints(bounds.values) || all.values.size() <= 1) {
      all.values = Intersection(all.values, bounds.values);
    } else {
      std::ranges::move(Complement(bounds.values), std::back_inserter(outside));
    }
    all.tests.insert(all.tests.end(), bounds.tests.begin(), bounds.tests.end());
    all.exact = all.exact && (bounds.exact || one->implied);
    all.present = all.present || bounds.present;
    all.negated = all.negated || bounds.negated;
  }
  if (!outside.empty()) all.values = Intersection(all.values, Complement(Union(std::move(outside))));
  return all;
}

Conditions ElementConditions(const Conditions& conditions, std::string_view path) {
  std::vector<std::tuple<bool, bool, size_t, size_t>> ranked;
  for (size_t i = 0; i < conditions.size(); ++i) {
    const std::optional<Bounds>& bounds = conditions[i]->elements;
    if (conditions[i]->path == path && bounds)
      ranked.emplace_back(!bounds->narrows(), !ArePoints(bounds->values), bounds->values.size(), i);
  }
  std::ranges::sort(ranked);
  Conditions usable;
  for (const auto& rank : ranked) usable.push_back(conditions[std::get<3>(rank)]);
  return usable;
}

}  // namespace terrane::search
