#include "query/lookup_plan.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/status.h"
#include "document/builder.h"
#include "query/field_path.h"
#include "query/options.h"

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

// Sets the key of the plan if `field` is "$path" and `variable` is "$$name" or "$$name.path".
bool TakeComparison(ValueView field, ValueView variable, LookupPlan* plan) {
  if (field.type() != Type::kString || variable.type() != Type::kString) return false;
  if (!field.AsString().starts_with('$') || !variable.AsString().starts_with("$$")) return false;
  const std::string_view path = field.AsString().substr(1);
  const std::string_view name = variable.AsString().substr(2, variable.AsString().find('.') - 2);
  const std::vector<std::string>& names = plan->let->names();
  if (!CheckPath("", path).ok() || std::ranges::find(names, name) == names.end()) return false;
  absl::StatusOr<document::Expression> key = document::Expression::Parse(Value::String(variable.AsString().substr(1)));
  if (!key.ok()) return false;
  plan->key_path = path;
  plan->key = *std::move(key);
  return true;
}

// Searches a filter or an expression for a comparison that every match meets.
bool FindComparison(ValueView condition, LookupPlan* plan) {
  if (condition.type() != Type::kDocument) return false;
  for (const Field& field : Fields(condition.AsDocument())) {
    if (field.name == "$expr" && FindComparison(field.value, plan)) return true;
    if (field.value.type() != Type::kArray) continue;
    const std::string_view operands = field.value.AsDocument();
    if (field.name == "$and") {
      for (const Field& part : Fields(operands)) {
        if (FindComparison(part.value, plan)) return true;
      }
    } else if (field.name == "$eq" || field.name == "$in") {
      const ValueView a = FindDirect(operands, "0").value_or(ValueView());
      const ValueView b = FindDirect(operands, "1").value_or(ValueView());
      plan->key_is_list = field.name == "$in";
      if (TakeComparison(a, b, plan) || (!plan->key_is_list && TakeComparison(b, a, plan))) return true;
    }
  }
  return false;
}

absl::Status ParseJoinedPipeline(std::string_view let, LookupPlan* plan) {
  TERRANE_ASSIGN_OR_RETURN(plan->let, Let::Parse(let));
  Variables unknown = plan->let->With(std::nullopt);
  const std::string stages = unknown.InPipeline(plan->stages_bson);
  TERRANE_RETURN_IF_ERROR(unknown.status());
  TERRANE_ASSIGN_OR_RETURN(plan->pipeline, plan->AddPipeline("pipeline", stages, plan->now_ms));
  plan->is_random = stages.find("$rand") != stages.npos || stages.find("$sample") != stages.npos;
  if (!unknown.used()) {
    plan->let.reset();
  } else if (plan->key_path.empty()) {
    const ValueView first = Fields(plan->stages_bson).begin()->value;
    const ValueView filter = FindDirect(first.AsDocument(), "$match").value_or(ValueView());
    // Keys compare by the collation of the whole pipeline.
    if (filter.IsContainer() && !FindDirect(filter.AsDocument(), document::kCollationOperator))
      FindComparison(filter, plan);
  }
  return absl::OkStatus();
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

absl::StatusOr<LookupSearch> LookupPlan::SearchFor(std::string_view document, document::Evaluation* evaluation) const {
  LookupSearch search;
  if (!local_path.empty()) search.keys = LocalKeys(document, local_path);
  if (!let) return search;
  TERRANE_ASSIGN_OR_RETURN(search.variables, let->ValuesFor(document, evaluation));
  if (!key) return search;
  evaluation->Begin(search.variables);
  TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> value, key->Evaluate(evaluation));
  search.keys = ComparedKeys(value, key_is_list);
  return search;
}

absl::StatusOr<Pipeline> LookupPlan::PipelineFor(const LookupSearch& search) const {
  Pipeline bound = pipeline;
  if (let) {
    Variables variables = let->With(search.variables);
    const std::string bson = variables.InPipeline(stages_bson);
    TERRANE_RETURN_IF_ERROR(variables.status());
    TERRANE_ASSIGN_OR_RETURN(bound, Pipeline::Parse(bson, now_ms));
  }
  if (!search.keys) return bound;
  return bound.WithFirstMatch(FilterOfKeys(key_path, *search.keys));
}

bool LookupPlan::IsSelective() const {
  return let || std::ranges::any_of(pipeline.steps(), [](const Step& step) {
           return step.As<Limit>() != nullptr || step.As<Group>() != nullptr;
         });
}

absl::StatusOr<Pipeline> LookupPlan::CandidatesFor(const std::optional<std::vector<Value>>& keys,
                                                   std::optional<int64_t> limit) const {
  ArrayBuilder stages;
  if (limit) stages.Add(Builder().Append("$limit", *limit));
  TERRANE_ASSIGN_OR_RETURN(const Pipeline first, Pipeline::Parse(stages.Finish(), now_ms));
  TERRANE_ASSIGN_OR_RETURN(const Pipeline all, first.WithFirstMatch(pipeline.filter()));
  if (!keys) return all;
  return all.WithFirstMatch(FilterOfKeys(key_path, *keys));
}

ParsedSource ParseLookup(ValueView operand, int64_t now_ms) {
  Options options(operand, {"from?", "localField?", "foreignField?", "let?", "pipeline?", "as"});
  auto plan = std::make_shared<LookupPlan>();
  plan->now_ms = now_ms;
  plan->from = options.Text("from").value_or("");
  plan->local_path = options.Path("localField").value_or("");
  plan->key_path = options.Path("foreignField").value_or("");
  plan->joined_path = options.Path("as").value_or("");
  plan->stages_bson = options.Array("pipeline").value_or("");
  const std::optional<std::string_view> let = options.Object("let");
  TERRANE_RETURN_IF_ERROR(options.status());
  if (plan->local_path.empty() != plan->key_path.empty() || (plan->local_path.empty() && plan->stages_bson.empty()))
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
