#include "document/pipeline/lookup_plan.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/options.h"

namespace terrane::query {
namespace {

using document::ArrayBuilder;
using document::Builder;
using document::Field;
using document::Fields;
using document::FindDirect;
using document::Type;
using document::Value;
using document::ValueView;

constexpr size_t kMostLookupKeys = 8;

// Whether $in would take the value for a pattern or an operator.
bool NeedsEq(ValueView key) {
  if (key.type() != Type::kDocument) return key.type() == Type::kRegex;
  const Fields::Iterator first = Fields(key.AsDocument()).begin();
  return first != std::default_sentinel && first->name.starts_with('$');
}

// Arrays count by their elements. A document without any value has the key null.
std::vector<Value> LocalKeys(std::string_view document, std::string_view path) {
  std::vector<Value> keys;
  const auto add = [&keys](ValueView key) { keys.emplace_back(key.type() == Type::kUndefined ? ValueView() : key); };
  for (const ValueView value : ValuesAt(document, path)) {
    if (value.type() != Type::kArray) {
      add(value);
      continue;
    }
    for (const Field& element : Fields(value.AsDocument())) add(element.value);
  }
  if (keys.empty()) keys.emplace_back();
  return keys;
}

// nullopt: a filter for these keys would miss documents that the expression accepts.
std::optional<std::vector<Value>> ComparedKeys(std::optional<ValueView> value, bool is_list) {
  if (!value || (is_list && value->type() != Type::kArray)) return std::nullopt;
  std::vector<Value> keys;
  if (is_list) {
    for (const Field& element : Fields(value->AsDocument())) keys.emplace_back(element.value);
  } else {
    keys.emplace_back(*value);
  }
  const auto differs = [](const Value& key) { return key.type() == Type::kArray || key.type() == Type::kUndefined; };
  if (std::ranges::any_of(keys, differs)) return std::nullopt;
  return keys;
}

// Adds a key if `field` is "$path" and `variable` stands for "$$name" or "$$name.path".
void AddKey(ValueView field, ValueView variable, bool is_list, LookupPlan* plan) {
  if (field.type() != Type::kString || !field.AsString().starts_with('$') || field.AsString().starts_with("$$")) return;
  const std::string_view path = field.AsString().substr(1);
  const std::string source = Variables::UnknownPath(variable);
  if (source.empty() || !CheckPath("", path).ok() || plan->keys.size() == kMostLookupKeys) return;
  absl::StatusOr<document::Expression> value = document::Expression::Parse(Value::String(StrCat("$", source)));
  if (value.ok()) plan->keys.push_back({.path = std::string(path), .value = *std::move(value), .is_list = is_list});
}

// Searches a filter or an expression for the comparisons that every match meets.
void AddKeys(ValueView condition, LookupPlan* plan) {
  if (condition.type() != Type::kDocument) return;
  for (const Field& field : Fields(condition.AsDocument())) {
    if (field.name == "$expr") AddKeys(field.value, plan);
    if (field.value.type() != Type::kArray) continue;
    const std::string_view operands = field.value.AsDocument();
    if (field.name == "$and") {
      for (const Field& part : Fields(operands)) AddKeys(part.value, plan);
    } else if (field.name == "$eq" || field.name == "$in") {
      const ValueView a = FindDirect(operands, "0").value_or(ValueView());
      const ValueView b = FindDirect(operands, "1").value_or(ValueView());
      AddKey(a, b, field.name == "$in", plan);
      if (field.name == "$eq") AddKey(b, a, false, plan);
    }
  }
}

// From the first $match stages of a pipeline whose variables are unknown.
void AddKeys(const Pipeline& pipeline, LookupPlan* plan) {
  for (const Step& step : pipeline.steps()) {
    if (step.As<document::Filter>() == nullptr) return;
    // Keys compare by the collation of the whole pipeline.
    if (!FindDirect(step.operand.view().AsDocument(), document::kCollationOperator)) AddKeys(step.operand.view(), plan);
  }
}

bool MayBeRandom(std::string_view stages) {
  return stages.find("$rand") != stages.npos || stages.find("$sample") != stages.npos;
}

// Whether a step that does more than filter comes before the first variable. Conditions have moved forward already, and
// searches for those can use an index.
bool BeginsWithCommonWork(const Pipeline& pipeline) {
  for (const Step& step : pipeline.steps()) {
    if (step.operand.view().bytes().find(kUnknownVariables) != std::string_view::npos) break;
    if (step.As<document::Filter>() == nullptr) return true;
  }
  return false;
}

// Dividing a pipeline parses it again, so each level of joins would double that time.
bool HasManyJoins(std::string_view stages) {
  constexpr int kMostJoins = 4;
  int joins = 0;
  for (size_t at = stages.find("$lookup"); at != stages.npos; at = stages.find("$lookup", at + 1)) ++joins;
  return joins > kMostJoins;
}

// Takes the first stages that give the same for all documents. Returns the rest, with unknown variables.
absl::StatusOr<Pipeline> TakeCommonStages(LookupPlan* plan) {
  if (!plan->local_path.empty() || plan->pipeline.ranked_filter() != nullptr || !BeginsWithCommonWork(plan->pipeline) ||
      HasManyJoins(plan->stages_bson))
    return plan->pipeline;
  ArrayBuilder common;
  ArrayBuilder rest;
  for (const Field& stage : Fields(plan->stages_bson)) {
    Variables unknown = plan->let->With(std::nullopt);
    if (rest.size() == 0) unknown.InPipeline(ArrayBuilder().Add(stage.value).Finish());
    (rest.size() > 0 || unknown.used() || MayBeRandom(stage.value.bytes()) ? rest : common).Add(stage.value);
  }
  if (common.size() == 0) return plan->pipeline;
  TERRANE_ASSIGN_OR_RETURN(plan->common, Pipeline::Parse(common.Finish(), plan->now_ms));
  plan->stages_over_candidates = rest.Finish();
  return Pipeline::Parse(plan->let->With(std::nullopt).InPipeline(plan->stages_over_candidates), plan->now_ms);
}

absl::Status ParseJoinedPipeline(std::string_view let, LookupPlan* plan) {
  TERRANE_ASSIGN_OR_RETURN(plan->let, Let::Parse(let));
  Variables unknown = plan->let->With(std::nullopt);
  const std::string stages = unknown.InPipeline(plan->stages_bson);
  TERRANE_RETURN_IF_ERROR(unknown.status());
  TERRANE_ASSIGN_OR_RETURN(plan->pipeline, plan->AddPipeline("pipeline", stages, plan->now_ms));
  plan->is_random = MayBeRandom(stages);
  Pipeline over_candidates = plan->pipeline;
  if (unknown.used()) {
    TERRANE_ASSIGN_OR_RETURN(over_candidates, TakeCommonStages(plan));
    AddKeys(over_candidates, plan);
  } else {
    plan->let.reset();
  }
  plan->fields_of_candidates = FieldsNeededBy(over_candidates.steps());
  for (const LookupKey& key : plan->keys) plan->fields_of_candidates.AddPath(key.path);
  return absl::OkStatus();
}

// The pipeline over the documents that have the values of the first `count` keys.
absl::StatusOr<Pipeline> WithKeys(const Pipeline& pipeline, const std::vector<LookupKey>& keys, const KeyValues& values,
                                  size_t count) {
  std::vector<std::string> filters;
  for (size_t i = 0; i < count; ++i) {
    if (values[i]) filters.push_back(FilterOfKeys(keys[i].path, *values[i]));
  }
  if (filters.empty()) return pipeline;
  if (filters.size() == 1) return pipeline.WithFirstMatch(filters.front());
  ArrayBuilder all;
  for (const std::string& filter : filters) all.AddDocument(filter);
  return pipeline.WithFirstMatch(Builder().Append("$and", all).Finish());
}

// `stages` are those of the plan, or their rest.
absl::StatusOr<Pipeline> WithVariables(const LookupPlan& plan, std::string_view stages, const LookupSearch& search) {
  if (!plan.let) return plan.pipeline;
  Variables variables = plan.let->With(search.variables);
  const std::string bson = variables.InPipeline(stages);
  TERRANE_RETURN_IF_ERROR(variables.status());
  return Pipeline::Parse(bson, plan.now_ms);
}

}  // namespace

std::string FilterOfKeys(std::string_view path, const std::vector<Value>& keys) {
  ArrayBuilder listed;
  ArrayBuilder alternatives;
  for (const Value& key : keys) {
    if (NeedsEq(key)) {
      alternatives.Add(Builder().Append(path, Builder().Append("$eq", key)));
    } else {
      listed.Add(key);
    }
  }
  const Builder in = Builder().Append(path, Builder().Append("$in", listed));
  return alternatives.size() == 0 ? in.Finish() : Builder().Append("$or", alternatives.Add(in)).Finish();
}

document::FieldSet LookupPlan::Needs(document::FieldSet later) const {
  if (!local_path.empty()) later.AddPath(local_path);
  return let ? later.Add(let->expression()) : later;
}

absl::StatusOr<LookupSearch> LookupPlan::SearchFor(std::string_view document, document::Evaluation* evaluation) const {
  LookupSearch search;
  if (let) {
    TERRANE_ASSIGN_OR_RETURN(search.variables, let->ValuesFor(document, evaluation));
  }
  for (const LookupKey& key : keys) {
    if (!key.value) {
      search.keys.emplace_back(LocalKeys(document, local_path));
      continue;
    }
    evaluation->Begin(search.variables);
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> value, key.value->Evaluate(evaluation));
    search.keys.push_back(ComparedKeys(value, key.is_list));
  }
  return search;
}

absl::StatusOr<Pipeline> LookupPlan::OverCollection(const LookupSearch& search) const {
  TERRANE_ASSIGN_OR_RETURN(const Pipeline bound, WithVariables(*this, stages_bson, search));
  return WithKeys(bound, keys, search.keys, common ? 0 : keys.size());
}

absl::StatusOr<Pipeline> LookupPlan::OverCandidates(const LookupSearch& search) const {
  TERRANE_ASSIGN_OR_RETURN(const Pipeline bound,
                           WithVariables(*this, common ? stages_over_candidates : stages_bson, search));
  // The stages compare the other keys themselves.
  return WithKeys(bound, keys, search.keys, local_path.empty() ? 0 : 1);
}

bool LookupPlan::IsSelective() const {
  return let || std::ranges::any_of(pipeline.steps(), [](const Step& step) {
           return step.As<Limit>() != nullptr || step.As<Group>() != nullptr;
         });
}

absl::StatusOr<Pipeline> LookupPlan::CandidatesFor(const KeyValues& values, std::optional<int64_t> limit) const {
  if (common) return WithOnly(fields_of_candidates, *common);
  ArrayBuilder stages;
  if (limit) stages.Add(Builder().Append("$limit", *limit));
  TERRANE_ASSIGN_OR_RETURN(const Pipeline first, Pipeline::Parse(stages.Finish(), now_ms));
  TERRANE_ASSIGN_OR_RETURN(const Pipeline all, first.WithFirstMatch(pipeline.filter()));
  return WithKeys(WithOnly(fields_of_candidates, all), keys, values, values.size());
}

ParsedSource ParseLookup(ValueView operand, int64_t now_ms) {
  Options options(operand, {"from?", "localField?", "foreignField?", "let?", "pipeline?", "as"});
  auto plan = std::make_shared<LookupPlan>();
  plan->now_ms = now_ms;
  plan->from = options.Text("from").value_or("");
  plan->local_path = options.Path("localField").value_or("");
  if (const auto foreign = options.Path("foreignField")) plan->keys.push_back({.path = std::string(*foreign)});
  plan->joined_path = options.Path("as").value_or("");
  plan->stages_bson = options.Array("pipeline").value_or("");
  const std::optional<std::string_view> let = options.Object("let");
  TERRANE_RETURN_IF_ERROR(options.status());
  if (plan->local_path.empty() != plan->keys.empty() || (plan->local_path.empty() && plan->stages_bson.empty()))
    return InvalidArgument("needs both localField and foreignField, or a pipeline, or all three");
  if (!plan->stages_bson.empty()) {
    const std::string no_variables = Builder().Finish();
    TERRANE_RETURN_IF_ERROR(ParseJoinedPipeline(let.value_or(no_variables), plan.get()));
  } else if (let) {
    return InvalidArgument("has the option 'let', which needs a pipeline");
  }
  TERRANE_RETURN_IF_ERROR(CheckOtherCollection("from", plan->from, plan->pipeline));
  if (!plan->pipeline.makes_documents()) plan->collections.push_back(plan->from);
  return plan;
}

}  // namespace terrane::query
