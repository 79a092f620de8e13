// Operators that take arrays as sets: equal elements count once, and their order does not matter. Results have the
// elements in the order in which they first appear.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "document/expression/container_tables.h"
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

// nullopt: all operands are arrays. Otherwise the result: null or an error.
std::optional<Result> UnlessSets(const Call& call, bool null_is_null) {
  for (const Operand& value : call.operands()) {
    if (null_is_null && IsNullish(value)) return Call::Null();
    if (!IsArray(value)) return call.Needs("arrays", value);
  }
  return std::nullopt;
}

// The values of an operand: its table, or a set for this call.
class SetOfOperand {
 public:
  SetOfOperand(const Call& call, size_t i) : table_(TableOf<ValueSet>(call[i]->AsDocument(), call.evaluation())) {
    if (table_ == nullptr) own_.CatchUp(call[i]->AsDocument(), call.evaluation());
  }

  const ValueSet::Places& places() const { return (table_ != nullptr ? *table_ : own_).places(); }
  size_t size() const { return places().size(); }
  bool Has(const std::string& key) const { return places().contains(key); }

 private:
  const ValueSet* table_;
  ValueSet own_;
};

}  // namespace

Result SetUnion(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, true)) return *std::move(other);
  ContainerWriter out(call, Type::kArray);
  absl::flat_hash_set<std::string> seen;
  for (const Operand& array : call.operands()) {
    for (const Field& element : Fields(array->AsDocument())) {
      if (seen.insert(call.evaluation()->KeyOf(element.value)).second) out.AddPart(element.value);
      if (!out.ok()) return out.status();
    }
  }
  return out.Finish();
}

Result SetIntersection(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, true)) return *std::move(other);
  ContainerWriter out(call, Type::kArray);
  if (call.size() == 0) return out.Finish();
  std::vector<SetOfOperand> sets;
  sets.reserve(call.size());
  for (size_t i = 0; i < call.size(); ++i) sets.emplace_back(call, i);
  std::vector<uint32_t> starts;  // in the first operand
  for (const auto& one : std::ranges::min_element(sets, {}, &SetOfOperand::size)->places()) {
    call.evaluation()->CountWork(1);
    if (std::ranges::all_of(sets, [&one](const SetOfOperand& set) { return set.Has(one.first); }))
      starts.push_back(sets[0].places().at(one.first).start);
  }
  std::ranges::sort(starts);
  for (const uint32_t start : starts) out.AddPart(ElementsFrom(call[0]->AsDocument(), start)->value);
  return out.Finish();
}

Result SetDifference(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, true)) return *std::move(other);
  ContainerWriter out(call, Type::kArray);
  const SetOfOperand left_out(call, 1);
  absl::flat_hash_set<std::string> seen;
  for (const Field& element : Fields(call[0]->AsDocument())) {
    const std::string& key = call.evaluation()->KeyOf(element.value);
    if (!left_out.Has(key) && seen.insert(key).second) out.AddPart(element.value);
  }
  return out.Finish();
}

Result SetEquals(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, false)) return *std::move(other);
  const SetOfOperand first(call, 0);
  const auto is_in_first = [&first](const auto& one) { return first.Has(one.first); };
  for (size_t i = 1; i < call.size(); ++i) {
    const SetOfOperand set(call, i);
    if (set.size() != first.size() || !std::ranges::all_of(set.places(), is_in_first)) return Call::Bool(false);
  }
  return Call::Bool(true);
}

Result SetIsSubset(const Call& call) {
  if (std::optional<Result> other = UnlessSets(call, false)) return *std::move(other);
  const SetOfOperand all(call, 1);
  for (const Field& element : Fields(call[0]->AsDocument())) {
    if (!all.Has(call.evaluation()->KeyOf(element.value))) return Call::Bool(false);
  }
  return Call::Bool(true);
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
