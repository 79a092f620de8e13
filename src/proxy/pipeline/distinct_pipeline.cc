#include "proxy/pipeline/distinct_pipeline.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/limits.h"

namespace terrane::proxy {
namespace {

using document::ArrayBuilder;
using document::Builder;

// An expression: `then` if the field v has this type.
template <typename Otherwise>
Builder IfOfType(std::string_view type, const Builder& then, const Otherwise& otherwise) {
  const Builder has_type = Builder().Append("$eq", ArrayBuilder().Add(Builder().Append("$type", "$v")).Add(type));
  return Builder().Append("$cond", ArrayBuilder().Add(has_type).Add(then).Add(otherwise));
}

// Adds stages that replace v by its field `name`. In an array, a number names one element, and any other name the fields of
// all elements.
void AddStepInto(const std::string& name, ArrayBuilder* stages) {
  const Builder field = Builder().Append(
      "$getField", Builder().Append("field", Builder().Append("$literal", name)).Append("input", "$v"));
  Builder next = IfOfType("object", field, "$$REMOVE");
  if (int32_t index = 0; absl::ascii_isdigit(name[0]) && absl::SimpleAtoi(name, &index)) {
    next = IfOfType("array", Builder().Append("$arrayElemAt", ArrayBuilder().Add("$v").Add(index)), next);
  } else {
    stages->Add(Builder().Append("$unwind", "$v"));
  }
  stages->Add(Builder().Append("$project", Builder().Append("v", next)));
}

}  // namespace

absl::StatusOr<std::string> DistinctPipeline(std::string_view field, std::string_view filter) {
  const std::vector<std::string> path = absl::StrSplit(ToAbsl(field), absl::MaxSplits('.', document::kMaxNesting));
  if (field.empty() || std::count(path.begin(), path.end(), "") > 0 || field.starts_with('$') ||
      field.find('\0') != field.npos) {
    return InvalidArgument("field: \"", field, "\" is not the name of a field");
  }
  const auto stage = [](std::string_view name, const auto& operand) { return Builder().Append(name, operand); };
  ArrayBuilder stages;
  if (!filter.empty()) stages.Add(stage("$match", document::Value::Document(filter)));
  // An empty array has no values, but null is one.
  const Builder there = Builder().Append("v", Builder().Append("$exists", true));
  stages.Add(stage("$project", Builder().Append("_id", 0).Append("v", StrCat("$", path[0]))));
  for (size_t i = 1; i < path.size(); ++i) AddStepInto(path[i], &stages);
  stages.Add(stage("$unwind", Builder().Append("path", "$v").Append("preserveNullAndEmptyArrays", true)));
  stages.Add(stage("$match", there));
  stages.Add(stage("$group", Builder().Append("_id", "$v")));
  stages.Add(stage("$sort", Builder().Append("_id", 1)));
  stages.Add(stage("$project", Builder().Append("_id", 0).Append("v", "$_id")));
  return stages.Finish();
}

}  // namespace terrane::proxy
