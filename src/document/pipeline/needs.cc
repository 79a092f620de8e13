#include "document/pipeline/needs.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/rewrite.h"
#include "document/pipeline/step.h"
#include "document/search/meta.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

bool IgnoresOrder(const Accumulator& accumulator) {
  using enum Accumulator::Operator;
  const Accumulator::Operator op = accumulator.op;
  return op == kSum || op == kCount || op == kAvg || op == kMin || op == kMax;
}

bool AddsOne(const Accumulator& accumulator) {
  if (accumulator.op != Accumulator::Operator::kSum || !accumulator.input || !accumulator.input->is_constant())
    return false;
  const ValueView value = accumulator.input->constant().value_or(ValueView());
  return value.type() == Type::kInt32 && value.AsInt32() == 1;
}

bool IsOfSample(const Step& step) {
  return step.label.ends_with(", $sample");
}

ValueView IdOfGroup(const Step& step) {
  return document::FindDirect(step.operand.view().AsDocument(), "_id").value_or(ValueView());
}

// Both return false if all fields may be read.
bool AddFieldsOfComputed(ValueView value, document::FieldSet* fields) {
  if (value.type() == Type::kDocument) {
    const auto first = Fields(value.AsDocument()).begin();
    if (first == std::default_sentinel || !first->name.starts_with('$') || first->name == "$slice") return false;
  }
  const absl::StatusOr<document::Expression> expression = document::Expression::Parse(value);
  return expression.ok() && !fields->Add(*expression).is_all();
}

bool AddFieldsOfProjection(std::string_view projection, document::FieldSet* fields) {
  bool includes = false;
  for (const Field& field : Fields(projection)) {
    const bool is_flag = field.value.type() == Type::kBool || field.value.IsNumber();
    if (is_flag && !document::IsTrue(field.value)) {
      if (field.name == "_id") continue;
      return false;
    }
    if (field.value.IsContainer() && document::FindDirect(field.value.AsDocument(), "$meta")) {
      fields->AddPath(document::kMetaField);  // alone, it keeps all fields
      continue;
    }
    if (field.name.ends_with('$') || (!is_flag && !AddFieldsOfComputed(field.value, fields))) return false;
    fields->AddPath(field.name);
    includes = true;
  }
  return includes;
}

}  // namespace

FirstMatches FirstMatchesOf(const Pipeline& pipeline) {
  FirstMatches matches;
  Builder all;
  std::string_view collation;
  for (const Step& step : pipeline.steps()) {
    if (step.As<document::Filter>() == nullptr) break;
    const std::string_view filter = step.operand.view().AsDocument();
    const std::string_view own =
        document::FindDirect(filter, document::kCollationOperator).value_or(ValueView()).bytes();
    if (matches.steps > 0 && own != collation) break;
    for (const Field& field : Fields(filter)) {
      if (matches.steps == 0 || field.name != document::kCollationOperator) all.AppendElement(field.element);
    }
    collation = own;
    matches.has_expressions = matches.has_expressions || !step.IsPlainMatch();
    ++matches.steps;
  }
  if (pipeline.ranked_filter() != nullptr) matches.has_expressions = false;  // no stage could run it again
  matches.filter = all.Finish();
  return matches;
}

bool IgnoresOrderOfFields(const Pipeline& pipeline) {
  return std::ranges::none_of(pipeline.steps(),
                              [](const Step& step) { return step.source() != nullptr || step.Needs({}).is_all(); });
}

std::string FieldOfFirsts(const Step& step) {
  const auto takes_first = [](const Accumulator& one) { return one.op == Accumulator::Operator::kFirst; };
  const auto* const group = step.As<Group>();
  return group != nullptr && std::ranges::all_of(group->accumulators, takes_first) ? FieldOfGroups(step) : "";
}

std::string FieldOfGroups(const Step& step) {
  if (step.As<Group>() == nullptr) return "";
  const ValueView id = IdOfGroup(step);
  return std::string(id.type() == Type::kString && id.AsString().starts_with('$') ? id.AsString().substr(1) : "");
}

Needs NeedsOf(const Pipeline& part) {
  Needs needs{FirstMatchesOf(part)};
  const std::span<const Step> rest = std::span(part.steps()).subspan(needs.matches.steps);
  if (rest.empty()) return needs;
  const Step& last = rest.back();
  const auto* const group = last.As<Group>();
  needs.streams =
      group == nullptr && std::ranges::none_of(rest, [](const Step& step) { return step.As<Sort>() != nullptr; });
  needs.limit = NeededDocuments(rest).value_or(0);
  if (part.steps().size() == 2 && IsOfSample(last)) needs.sample = last.needed.value_or(0);
  if (group == nullptr) return needs;
  needs.ignores_order = std::ranges::all_of(group->accumulators, IgnoresOrder);
  if (rest.size() > 1) return needs;
  needs.counts =
      !needs.matches.has_expressions && group->id.is_constant() && std::ranges::all_of(group->accumulators, AddsOne);
  if (group->accumulators.empty()) needs.distinct = FieldOfFirsts(last);
  return needs;
}

absl::StatusOr<Pipeline> WithCount(const Pipeline& part, int64_t count) {
  const Step& group = part.steps().back();
  const Value number = count <= INT32_MAX ? Value::Int32(static_cast<int32_t>(count)) : Value::Int64(count);
  Builder sums = Builder().Append("_id", IdOfGroup(group));
  for (const Accumulator& one : group.As<Group>()->accumulators)
    sums.Append(one.field, Builder().Append("$sum", number));
  TERRANE_ASSIGN_OR_RETURN(Step step,
                           Step::Parse(group.label, group.name, Value::Document(sums.Finish()), part.now_ms()));
  step.mode = group.mode;
  return part.WithSteps({std::move(step)});
}

std::string ProjectionFor(std::span<const Step> steps, bool keeps_meta) {
  // A shard knows a $sample by its steps, so none may be added.
  if (steps.empty() || IsOfSample(steps.front())) return "";
  document::FieldSet fields = FieldsNeededBy(steps);
  return ProjectionFor(keeps_meta ? fields.AddPath(document::kMetaField) : fields);
}

std::string ProjectionFor(const document::FieldSet& fields) {
  if (fields.is_all()) return "";
  Builder projection;
  // Alone, {_id: 0} would keep all other fields.
  if (!fields.Has("_id")) projection.Append("_id", fields.names().empty() ? 1 : 0);
  for (const std::string& name : fields.names()) {
    if (name.empty() || name.starts_with('$') || name.find('\0') != name.npos) return "";
    projection.Append(name, 1);
  }
  return projection.Finish();
}

std::string ProjectionFor(std::string_view projection) {
  document::FieldSet fields;
  return AddFieldsOfProjection(projection, &fields) ? ProjectionFor(fields.AddPath("_id")) : "";
}

Pipeline WithOnly(const document::FieldSet& fields, const Pipeline& pipeline) {
  const std::string projection = ProjectionFor(fields);
  if (projection.empty()) return pipeline;
  std::vector<Step> steps = pipeline.steps();
  steps.push_back(Step::Parse("projection", "$project", Value::Document(projection), pipeline.now_ms()).value());
  return pipeline.WithSteps(std::move(steps));
}

}  // namespace terrane::query
