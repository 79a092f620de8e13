#include "query/needs.h"

#include <algorithm>
#include <set>

#include "common/status.h"
#include "document/builder.h"
#include "document/search/meta.h"
#include "query/rewrite.h"
#include "query/step.h"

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

ValueView IdOfGroup(const Step& step) {
  return document::FindDirect(step.operand.view().AsDocument(), "_id").value_or(ValueView());
}

// Collects top-level fields. Each function returns false if all may be read.
class ReadFields {
 public:
  bool Add(const document::Expression& expression) {
    const std::optional<std::vector<std::string>>& fields = expression.fields();
    if (fields) names_.insert(fields->begin(), fields->end());
    return fields.has_value();
  }

  bool Add(const document::SortOrder& order) {
    for (const document::SortOrder::Part& part : order.parts()) AddPath(part.path);
    return true;
  }

  bool Add(const Group& group) {
    return Add(group.id) && std::ranges::all_of(group.accumulators, [this](const Accumulator& one) {
             return (!one.input || Add(*one.input)) && (!one.order || Add(*one.order));
           });
  }

  bool AddProjection(std::string_view projection) {
    bool includes = false;
    for (const Field& field : Fields(projection)) {
      const bool is_flag = field.value.type() == Type::kBool || field.value.IsNumber();
      if (is_flag && !document::IsTrue(field.value)) {
        if (field.name == "_id") continue;
        return false;
      }
      if (field.value.IsContainer() && document::FindDirect(field.value.AsDocument(), "$meta")) {
        AddPath(document::kMetaField);  // alone, it keeps all fields
        continue;
      }
      if (field.name.find('$') != field.name.npos || (!is_flag && !AddComputed(field.value))) return false;
      AddPath(field.name);
      includes = true;
    }
    return includes;
  }

  std::string Projection() const {
    Builder projection;
    for (const std::string& name : names_) {
      if (name.empty() || name.find_first_of(std::string_view("$.\0", 3)) != name.npos) return "";
      projection.Append(name, 1);
    }
    return projection.Finish();
  }

  void AddPath(std::string_view path) { names_.emplace(path.substr(0, path.find('.'))); }

 private:
  bool AddComputed(ValueView value) {
    if (value.type() == Type::kDocument) {
      const auto first = Fields(value.AsDocument()).begin();
      if (first == std::default_sentinel || !first->name.starts_with('$') || first->name == "$slice") return false;
    }
    const absl::StatusOr<document::Expression> expression = document::Expression::Parse(value);
    return expression.ok() && Add(*expression);
  }

  std::set<std::string> names_ = {"_id"};
};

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

std::string FieldOfFirsts(const Step& step) {
  const auto takes_first = [](const Accumulator& one) { return one.op == Accumulator::Operator::kFirst; };
  const auto* const group = step.As<Group>();
  if (group == nullptr || !std::ranges::all_of(group->accumulators, takes_first)) return "";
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
  if (part.steps().size() == 2 && last.label.ends_with(", $sample")) needs.sample = last.needed.value_or(0);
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
  ReadFields fields;
  for (const Step& step : steps) {
    if (const auto* group = step.As<Group>())
      return step.mode == Step::Mode::kWhole && fields.Add(*group) ? fields.Projection() : "";
    if (step.name == "$project" && keeps_meta) fields.AddPath(document::kMetaField);
    if (step.name == "$project")
      return fields.AddProjection(step.operand.view().AsDocument()) ? fields.Projection() : "";
    if (const auto* sort = step.As<Sort>()) {
      fields.Add(sort->order);
    } else if (step.As<Skip>() == nullptr && step.As<Limit>() == nullptr) {
      break;
    }
  }
  return "";
}

std::string ProjectionFor(std::string_view projection) {
  ReadFields fields;
  return fields.AddProjection(projection) ? fields.Projection() : "";
}

}  // namespace terrane::query
