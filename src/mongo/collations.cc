#include "mongo/collations.h"

#include <algorithm>
#include <iterator>
#include <optional>

namespace terrane::mongo {
namespace {

constexpr std::string_view kComparingOperators[] = {"$addToSet",    "$cmp",           "$elemMatch", "$eq",
                                                    "$gt",          "$gte",           "$in",        "$indexOfArray",
                                                    "$lt",          "$lte",           "$max",       "$maxN",
                                                    "$min",         "$minN",          "$ne",        "$pull",
                                                    "$pullAll",     "$setDifference", "$setEquals", "$setIntersection",
                                                    "$setIsSubset", "$setUnion",      "$sort",      "$sortArray"};

// Empty: the value has none.
std::string_view FirstComparison(ValueView value) {
  for (const Field& field : Fields(value.IsContainer() ? value.AsDocument() : kEmptyDocument)) {
    if (std::ranges::find(kComparingOperators, field.name) != std::end(kComparingOperators)) return field.name;
    if (const std::string_view inner = FirstComparison(field.value); !inner.empty()) return inner;
  }
  return "";
}

}  // namespace

document::Collation ReadCollation(Arguments& arguments) {
  const std::string_view spec = arguments.Document("collation");
  if (spec.empty()) return {};
  const absl::StatusOr<document::Collation> collation = document::Collation::Parse(ValueView(Type::kDocument, spec));
  arguments.Fail(WithCode(collation.status(), Code::kNotImplemented));
  return collation.value_or(document::Collation());
}

void RefuseComparisons(document::Collation collation, Arguments& arguments,
                       std::initializer_list<std::string_view> names) {
  if (collation.is_simple()) return;
  for (const std::string_view name : names) {
    const ValueView value = arguments.Any(name).value_or(ValueView());
    // Filters compare without an operator.
    const bool compares = name == "arrayFilters" && value.IsContainer() && value.AsDocument() != kEmptyDocument;
    const std::string_view what = compares ? name : FirstComparison(value);
    if (!what.empty())
      arguments.Fail(Error(Code::kNotImplemented, what, " is not supported together with a collation here"));
  }
}

std::string WithCollation(document::Collation collation, std::string_view stages) {
  if (collation.is_simple()) return std::string(stages);
  ArrayBuilder collated;
  collated.Add(Object(document::kCollationOperator, collation.Spec()));
  for (const Field& stage : Fields(stages)) collated.Add(stage.value);
  return collated.Finish();
}

}  // namespace terrane::mongo
