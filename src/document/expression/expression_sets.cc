// Operators that take arrays as sets: equal elements count once, and their order does not matter. Results have the
// elements in the order in which they first appear.
#include <algorithm>
#include <set>

#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

struct Before {
  bool operator()(ValueView a, ValueView b) const { return evaluation->Compare(a, b) < 0; }
  Evaluation* evaluation;
};
using ValueSet = std::set<ValueView, Before>;

// nullopt: all operands are arrays. Otherwise the result: null or an error.
std::optional<Result> UnlessSets(const Call& call, bool null_is_null) {
  for (const Operand& value : call.operands()) {
    if (null_is_null && IsNullish(value)) return Call::Null();
    if (!IsArray(value)) return call.Wrong("needs arrays, not a value of type ", TypeText(value));
  }
  return std::nullopt;
}

ValueSet SetOf(const Call& call, ValueView array) {
  ValueSet set(Before{call.evaluation()});
  for (const Field& element : Fields(array.AsDocument())) set.insert(element.value);
  return set;
}

bool Includes(const ValueSet& all, const ValueSet& part) {
  return std::ranges::all_of(part, [&all](ValueView value) { return all.contains(value); });
}

}  // namespace

Result SetUnion(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, true)) return *std::move(other);
  ContainerWriter out(call, Type::kArray);
  ValueSet seen(Before{call.evaluation()});
  for (const Operand& array : call.operands()) {
    for (const Field& element : Fields(array->AsDocument())) {
      if (seen.insert(element.value).second) out.Add(element.value);
    }
  }
  return out.Finish();
}

Result SetIntersection(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, true)) return *std::move(other);
  ContainerWriter out(call, Type::kArray);
  if (call.size() == 0) return out.Finish();
  std::vector<ValueSet> others;
  for (size_t i = 1; i < call.size(); ++i) others.push_back(SetOf(call, *call[i]));
  ValueSet seen(Before{call.evaluation()});
  for (const Field& element : Fields(call[0]->AsDocument())) {
    const ValueView value = element.value;
    const bool everywhere = std::ranges::all_of(others, [value](const ValueSet& set) { return set.contains(value); });
    if (everywhere && seen.insert(value).second) out.Add(value);
  }
  return out.Finish();
}

Result SetDifference(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, true)) return *std::move(other);
  ContainerWriter out(call, Type::kArray);
  ValueSet left_out = SetOf(call, *call[1]);
  for (const Field& element : Fields(call[0]->AsDocument())) {
    if (left_out.insert(element.value).second) out.Add(element.value);
  }
  return out.Finish();
}

Result SetEquals(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, false)) return *std::move(other);
  const ValueSet first = SetOf(call, *call[0]);
  return Call::Bool(std::ranges::all_of(call.operands().subspan(1), [&call, &first](const Operand& array) {
    const ValueSet set = SetOf(call, *array);
    return set.size() == first.size() && Includes(first, set);
  }));
}

Result SetIsSubset(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, false)) return *std::move(other);
  return Call::Bool(Includes(SetOf(call, *call[1]), SetOf(call, *call[0])));
}

Result AnyElementTrue(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, false)) return *std::move(other);
  for (const Field& element : Fields(call[0]->AsDocument())) {
    if (IsTrue(element.value)) return Call::Bool(true);
  }
  return Call::Bool(false);
}

Result AllElementsTrue(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, false)) return *std::move(other);
  for (const Field& element : Fields(call[0]->AsDocument())) {
    if (!IsTrue(element.value)) return Call::Bool(false);
  }
  return Call::Bool(true);
}

}  // namespace terrane::document::expression
