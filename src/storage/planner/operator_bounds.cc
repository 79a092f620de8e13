#include "storage/planner/operator_bounds.h"

#include <algorithm>
#include <cmath>

#include "document/key_encoding.h"

namespace terrane::search {
namespace {

using document::FilterNode;
using document::Type;
using document::Value;
using document::ValueView;
using Op = document::FieldCondition::Op;

// A missing field has the entry null, and an empty array has undefined.
bool StandsForOthers(ValueView value) {
  return value.type() == Type::kNull || value.type() == Type::kUndefined;
}

Condition Always(const Bounds& bounds) {
  return {.single = bounds, .elements = bounds};
}

Condition Tested(const FilterNode& node, Intervals values) {
  Bounds bounds = BoundsOf(std::move(values), /*exact=*/true);
  bounds.tests = {&node};
  return Always(bounds);
}

// A regular expression also matches a stored one that equals it.
Intervals RegexValues(const FilterNode& regex, document::Collation collation) {
  std::string prefix = ValuesOfType(Type::kString).min;
  if (collation.is_simple()) prefix += document::LiteralPrefix(regex.values[0]);
  return {{prefix, document::PrefixEnd(prefix).value_or("")}, ValuesOfType(Type::kRegex)};
}

Condition OfList(const FilterNode& node, document::Collation collation) {
  std::vector<Interval> values, first_elements;
  bool exact = node.children.empty(), exact_in_arrays = true;
  for (const Value& value : node.values) {
    const bool is_regex = value.type() == Type::kRegex;  // its options may have any order
    values.push_back(is_regex ? ValuesOfType(Type::kRegex) : PointOf(value));
    exact = exact && !is_regex;
    exact_in_arrays = exact_in_arrays && value.type() != Type::kArray && !StandsForOthers(value);
    if (value.type() != Type::kArray) continue;
    const auto first = document::Fields(value.view().AsDocument()).begin();
    first_elements.push_back(PointOf(first == std::default_sentinel ? ValueView(Type::kUndefined, "") : first->value));
  }
  for (const auto& regex : node.children) std::ranges::move(RegexValues(*regex, collation), std::back_inserter(values));
  first_elements.insert(first_elements.end(), values.begin(), values.end());
  return {.single = BoundsOf(Union(std::move(values)), exact),
          .elements = BoundsOf(Union(std::move(first_elements)), exact && exact_in_arrays)};
}

Condition OfRange(Op op, ValueView value) {
  Intervals values = Beyond(op, value);
  if (value.type() == Type::kMinKey || value.type() == Type::kMaxKey) return {.single = BoundsOf(values, true)};
  Interval comparable = ValuesOfType(value.type());
  if (value.IsNumber()) {  // NaN compares only with itself
    const Interval nan = PointOf(Value::Double(std::nan("")));
    comparable = PointOf(value) == nan ? nan : Interval{nan.max, comparable.max};
  }
  values = Intersection(values, {comparable});
  if (value.type() == Type::kArray) return {.single = BoundsOf(values, true)};
  return {.single = BoundsOf(values, true), .elements = BoundsOf(values, !StandsForOthers(value))};
}

Condition OfTypes(const FilterNode& node) {
  std::vector<Interval> values;
  if (node.any_number) values.push_back(ValuesOfType(Type::kDouble));
  for (const Type type : node.types) values.push_back(ValuesOfType(type));
  Condition condition = Always({.values = Union(std::move(values)), .present = true});
  if (std::ranges::count(node.types, Type::kArray) > 0) condition.elements = Bounds{.present = true};
  return condition;
}

std::optional<Op> RangeOperator(std::string_view name, bool swapped) {
  if (name == (swapped ? "$lt" : "$gt")) return Op::kGreater;
  if (name == (swapped ? "$lte" : "$gte")) return Op::kGreaterOrEqual;
  if (name == (swapped ? "$gt" : "$lt")) return Op::kLess;
  if (name == (swapped ? "$gte" : "$lte")) return Op::kLessOrEqual;
  return std::nullopt;
}

// For an expression, a missing field is like undefined. Its entry is null.
Bounds WithMissing(Intervals values) {
  if (Contains(values, ValuesOfType(Type::kUndefined).min)) values.push_back(PointOf(ValueView()));
  return BoundsOf(Union(std::move(values)));
}

Condition OfEqualValues(const std::vector<ValueView>& constants) {
  std::vector<Interval> values;
  std::ranges::transform(constants, std::back_inserter(values), PointOf);
  Condition condition = Always(WithMissing(Union(std::move(values))));
  if (std::ranges::count(constants, Type::kArray, &ValueView::type) > 0) condition.elements.reset();
  return condition;
}

}  // namespace

Bounds BoundsOf(Intervals values, bool exact) {
  const bool present = !Contains(values, document::EncodeKey(ValueView()));
  return {.values = std::move(values), .exact = exact, .present = present};
}

Condition ConditionOfOperator(const FilterNode& node, document::Collation collation) {
  using enum FilterNode::Kind;
  switch (node.kind) {
    case kEqual:
    case kIn:
      return OfList(node, collation);
    case kGreater:
      return OfRange(Op::kGreater, node.values[0]);
    case kGreaterOrEqual:
      return OfRange(Op::kGreaterOrEqual, node.values[0]);
    case kLess:
      return OfRange(Op::kLess, node.values[0]);
    case kLessOrEqual:
      return OfRange(Op::kLessOrEqual, node.values[0]);
    case kExists:
      return Always(node.number != 0 ? Bounds{.present = true} : BoundsOf({PointOf(ValueView())}));
    case kType:
      return OfTypes(node);
    case kRegex:
      // A test of an entry could not report that the pattern has given up.
      if (node.regex->may_give_up()) return Always(BoundsOf(RegexValues(node, collation)));
      return Tested(node, RegexValues(node, collation));
    case kMod:
      return Tested(node, {ValuesOfType(Type::kDouble)});
    case kBits:
      return Always(BoundsOf({ValuesOfType(Type::kDouble), ValuesOfType(Type::kBinary)}));
    case kSize:
      return {.single = BoundsOf({ValuesOfType(Type::kArray)}),
              .elements = node.number == 0 ? BoundsOf({PointOf({Type::kUndefined, ""})}) : Bounds{.present = true}};
    case kNothing:
      return Always(BoundsOf({}, /*exact=*/true));
    default:
      return {};
  }
}

Condition ConditionOfComparison(const document::Field& comparison, document::Collation collation) {
  const auto is_path = [](ValueView value) {
    return value.type() == Type::kString && value.AsString().starts_with('$') && !value.AsString().starts_with("$$");
  };
  std::vector<ValueView> operands;
  for (const document::Field& one : document::Fields(comparison.value.AsDocument())) operands.push_back(one.value);
  if (operands.size() != 2) return {};
  const bool swapped = !is_path(operands[0]);
  if (swapped) std::swap(operands[0], operands[1]);
  if (!is_path(operands[0])) return {};
  const absl::StatusOr<document::Expression> other = document::Expression::Parse(operands[1]);
  std::optional<ValueView> value = other.ok() && other->is_constant() ? other->constant() : std::nullopt;
  if (!value) return {};
  const Value folded = collation.Fold(*value);
  value = folded.view();
  Condition condition;
  if (comparison.name == "$eq") {
    condition = OfEqualValues({*value});
  } else if (comparison.name == "$in" && !swapped && value->type() == Type::kArray) {
    std::vector<ValueView> listed;
    for (const document::Field& element : document::Fields(value->AsDocument())) listed.push_back(element.value);
    condition = OfEqualValues(listed);
  } else if (comparison.name == "$ne" && !StandsForOthers(*value)) {
    condition.single = BoundsOf(Complement({PointOf(*value)}));
  } else if (const std::optional<Op> op = RangeOperator(comparison.name, swapped);
             op && value->type() != Type::kUndefined) {
    condition.single = WithMissing(Beyond(*op, *value));
  }
  condition.path = operands[0].AsString().substr(1);
  return condition;
}

}  // namespace terrane::search
