#include "document/pipeline/light.h"

#include <algorithm>

#include "document/pipeline/step.h"

namespace terrane::query {
namespace {

constexpr size_t kMostLightSteps = 8;
constexpr size_t kMostLightBytes = 1024;  // of all operands
constexpr std::string_view kLightOperators[] = {
    "$add",      "$and", "$avg",    "$cond", "$count", "$divide",  "$eq",       "$exists", "$expr", "$first",
    "$gt",       "$gte", "$ifNull", "$in",   "$last",  "$literal", "$lt",       "$lte",    "$max",  "$min",
    "$multiply", "$ne",  "$nin",    "$not",  "$or",    "$size",    "$subtract", "$sum",    "$type"};

bool HasOnlyLightOperators(document::ValueView value) {
  if (!value.IsContainer()) return value.type() != document::Type::kRegex;
  bool light = true;
  for (const document::Field& field : document::Fields(value.AsDocument())) {
    light = light && (!field.name.starts_with('$') || std::ranges::binary_search(kLightOperators, field.name)) &&
            HasOnlyLightOperators(field.value);
  }
  return light;
}

}  // namespace

bool IsLight(const Pipeline& pipeline) {
  static_assert(std::ranges::is_sorted(kLightOperators));
  if (pipeline.steps().size() > kMostLightSteps || pipeline.output() != nullptr) return false;
  size_t bytes = 0, unwinds = 0;
  for (const Step& step : pipeline.steps()) {
    bytes += step.operand.view().bytes().size();
    unwinds += step.As<Unwind>() != nullptr ? 1 : 0;
    if (bytes > kMostLightBytes || step.source() != nullptr || step.stage() != nullptr ||
        !HasOnlyLightOperators(step.operand.view()))
      return false;
  }
  return unwinds <= 1;
}

}  // namespace terrane::query
