#include "document/pipeline/pipeline.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/rewrite.h"
#include "document/pipeline/source.h"
#include "document/pipeline/step.h"
#include "document/search/ranked_filter.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

// Of ToBson, and of the partial results that it asks for. A change that older servers would misread needs a new number.
constexpr int32_t kVersion = 1;

bool NeedsOneDocument(const Step& step) {
  return step.As<document::Filter>() != nullptr || step.As<document::Transform>() != nullptr ||
         step.As<Unwind>() != nullptr || step.As<Redact>() != nullptr;
}

// Measures a pipeline with those in its stages, before it is parsed. Each level keeps a copy of the levels below it.
struct PipelineSize {
  absl::Status Add(std::string_view pipeline) {
    bytes += pipeline.size();
    if (bytes > 2 * kMaxPipelineBytes)
      return InvalidArgument("pipeline and the pipelines in it have more than ", 2 * kMaxPipelineBytes,
                             " bytes together");
    for (const Field& element : Fields(pipeline)) {
      TERRANE_RETURN_IF_ERROR(Count());
      if (element.value.type() != Type::kDocument) continue;
      const Fields::Iterator stage = Fields(element.value.AsDocument()).begin();
      if (stage != std::default_sentinel && stage->value.type() == Type::kDocument)
        TERRANE_RETURN_IF_ERROR(AddInner(*stage));
    }
    return absl::OkStatus();
  }

  absl::Status AddInner(const Field& stage) {
    const bool is_facet = stage.name == "$facet";
    if (!is_facet && stage.name != "$lookup" && stage.name != "$unionWith") return absl::OkStatus();
    for (const Field& option : Fields(stage.value.AsDocument())) {
      if (is_facet) TERRANE_RETURN_IF_ERROR(Count());
      if (option.value.type() == Type::kArray) TERRANE_RETURN_IF_ERROR(Add(option.value.AsDocument()));
    }
    return absl::OkStatus();
  }

  absl::Status Count() {
    return ++stages > kMaxStages ? InvalidArgument("pipeline has more than ", kMaxStages, " stages") : absl::OkStatus();
  }

  size_t stages = 0;
  size_t bytes = 0;
};

// The operand of {$collation: ..}.
std::optional<ValueView> CollationIn(ValueView stage) {
  const Fields fields(stage.type() == Type::kDocument ? stage.AsDocument() : std::string_view());
  const Fields::Iterator first = fields.begin();
  const bool is_it =
      first != fields.end() && first->name == document::kCollationOperator && ++fields.begin() == fields.end();
  return is_it ? std::optional(first->value) : std::nullopt;
}

bool IsRankedMatch(const Step& step) {
  const auto* const filter = step.As<document::Filter>();
  return filter != nullptr && document::RankingOf(*filter) != nullptr;
}

bool MatchesEverything(const Step& step) {
  return step.As<document::Filter>() != nullptr &&
         Fields(step.operand.view().AsDocument()).begin() == std::default_sentinel;
}

// The operand of a $unionWith whose matches bring their scores. nullopt: its pipeline does not begin with $text.
std::optional<Value> UnionWantingMeta(ValueView operand, int64_t now_ms) {
  const std::string_view options = operand.IsContainer() ? operand.AsDocument() : "";
  const std::optional<ValueView> pipeline = document::FindDirect(options, "pipeline");
  const std::optional<ValueView> match =
      pipeline ? document::FindField(pipeline->AsDocument(), "0.$match") : std::nullopt;
  if (!pipeline || !match ||
      document::RankingOf(document::Filter::Parse(match->AsDocument(), now_ms).value_or(document::Filter())) == nullptr)
    return std::nullopt;
  document::Builder changed;
  for (const Field& option : Fields(options)) {
    if (option.name != "pipeline") changed.AppendElement(option.element);
  }
  document::ArrayBuilder stages;
  stages.Add(document::Builder().AppendDocument("$match", document::WantingMeta(match->AsDocument())));
  for (auto stage = ++Fields(pipeline->AsDocument()).begin(); stage != std::default_sentinel; ++stage)
    stages.Add(stage->value);
  return Value::Document(changed.Append("pipeline", stages).Finish());
}

// Lets the matches bring their scores or distances if the pipeline reads them.
absl::Status PrepareRanking(std::string_view bson, int64_t now_ms, std::vector<Step>* steps) {
  // Builders of pipelines often begin with {$match: {}}.
  if (const auto first = std::ranges::find_if_not(*steps, MatchesEverything);
      first != steps->end() && IsRankedMatch(*first))
    steps->erase(steps->begin(), first);
  for (size_t i = 1; i < steps->size(); ++i) {
    if (IsRankedMatch((*steps)[i]))
      return InvalidArgument((*steps)[i].label, ": $text, $near and $geoNear are only for the first stage");
  }
  if (steps->empty() || !IsRankedMatch(steps->front()) || !document::MetaUsedBy(bson).any()) return absl::OkStatus();
  for (Step& step : *steps) {
    const std::optional<Value> operand =
        step.name == "$unionWith" ? UnionWantingMeta(step.operand, now_ms) : std::nullopt;
    if (!operand) continue;
    TERRANE_ASSIGN_OR_RETURN(step, Step::Parse(step.label, "$unionWith", *operand, now_ms));
  }
  Step& first = steps->front();
  TERRANE_ASSIGN_OR_RETURN(
      first, Step::Parse(first.label, "$match",
                         Value::Document(document::WantingMeta(first.operand.view().AsDocument())), now_ms));
  return absl::OkStatus();
}

Step MakeLimit(const std::string& label, int64_t count) {
  return {.label = label, .name = "$limit", .operand = Value::Int64(count), .plan = Limit{.count = count}};
}

// What a shard can do of a step that needs all documents.
std::optional<Step> ShardPart(std::span<const Step> steps) {
  const Step& step = steps.front();
  if (step.As<Group>() != nullptr) {
    Step partial = step;
    partial.mode = Step::Mode::kPartial;
    return partial;
  }
  if (step.As<Sort>() != nullptr) return step.needed ? std::optional(step) : std::nullopt;
  const std::optional<int64_t> needed = NeededDocuments(steps);
  return needed ? std::optional(MakeLimit(step.label, *needed)) : std::nullopt;
}

// Reads {label: .., <name of the stage>: operand, partial: .., needed: ..}.
absl::StatusOr<Step> ReadStep(std::string_view bson, int64_t now_ms) {
  std::string label;
  std::optional<Field> stage;
  bool partial = false;
  std::optional<int64_t> needed;
  for (const Field& field : Fields(bson)) {
    if (field.name.starts_with('$')) {
      stage = field;
    } else if (field.name == "label" && field.value.type() == Type::kString) {
      label = std::string(field.value.AsString());
    } else if (field.name == "partial" && field.value.type() == Type::kBool) {
      partial = field.value.AsBool();
    } else if (field.name == "needed" && field.value.type() == Type::kInt64) {
      needed = field.value.AsInt64();
    } else {
      return InvalidArgument("part of a pipeline: unknown field '", field.name, "'");
    }
  }
  if (!stage) return InvalidArgument("part of a pipeline: a step lacks its stage");
  TERRANE_ASSIGN_OR_RETURN(Step step, Step::Parse(std::move(label), stage->name, stage->value, now_ms));
  step.mode = partial ? Step::Mode::kPartial : Step::Mode::kWhole;
  step.needed = needed;
  return step;
}

}  // namespace

Pipeline::Pipeline() : Pipeline({}, 0) {}

Pipeline::Pipeline(std::vector<Step> steps, int64_t now_ms, document::Collation collation)
    : steps_(std::make_shared<const std::vector<Step>>(std::move(steps))), now_ms_(now_ms), collation_(collation) {}

absl::StatusOr<Pipeline> Pipeline::Parse(std::string_view bson, int64_t now_ms) {
  return document::Metered([&]() -> absl::StatusOr<Pipeline> {
    if (bson.size() > kMaxPipelineBytes) {
      return InvalidArgument("pipeline has ", bson.size(), " bytes, the limit is ", kMaxPipelineBytes);
    }
    TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStructure(bson), "pipeline"));
    PipelineSize size;
    TERRANE_RETURN_IF_ERROR(size.Add(bson));
    std::vector<Step> steps;
    int64_t number = 0;
    std::optional<document::Collation> collation;
    for (const Field& stage : Fields(bson)) {
      if (!steps.empty() && steps.back().As<std::shared_ptr<const Output>>() != nullptr)
        return Mistaken({Flaw::kPlace, "", "output"}, steps.back().label, ": must be the last stage");
      if (const std::optional<ValueView> spec = CollationIn(stage.value); spec && !collation) {
        TERRANE_ASSIGN_OR_RETURN(collation, document::Collation::Parse(*spec));
        continue;
      }
      TERRANE_RETURN_IF_ERROR(ParseStage(++number, stage.value, now_ms, &steps));
    }
    TERRANE_RETURN_IF_ERROR(PrepareRanking(bson, now_ms, &steps));
    TERRANE_RETURN_IF_ERROR(Rewrite(now_ms, &steps));
    return Pipeline(std::move(steps), now_ms).WithCollation(collation.value_or(document::Collation()));
  });
}

absl::StatusOr<Pipeline> Pipeline::WithCollation(document::Collation collation) const {
  if (collation.is_simple() || !collation_.is_simple()) return *this;
  std::vector<Step> steps = *steps_;
  for (Step& step : steps) {
    if (step.As<document::Filter>() == nullptr) continue;
    const Value filter(Type::kDocument, collation.InFilter(step.operand.view().AsDocument()));
    TERRANE_ASSIGN_OR_RETURN(step, Step::Parse(step.label, "$match", filter, now_ms_));
  }
  return Pipeline(std::move(steps), now_ms_, collation);
}

absl::Status Pipeline::CheckCollation(document::Collation collation) const {
  for (const Step& step : *steps_) {
    if (step.check_collation) TERRANE_RETURN_IF_ERROR(Annotate(step.check_collation(collation), step.label));
  }
  return absl::OkStatus();
}

const document::Filter* Pipeline::ranked_filter() const {
  for (const Step& step : *steps_) {
    if (step.As<document::Filter>() == nullptr || IsRankedMatch(step)) return step.As<document::Filter>();
  }
  return nullptr;
}

bool Pipeline::makes_documents() const {
  return !steps_->empty() && steps_->front().name == "$documents";
}

std::vector<std::string> Pipeline::OtherCollections() const {
  std::set<std::string> names;
  for (const Step& step : *steps_) {
    if (const SourcePlan* source = step.source()) names.insert(source->collections.begin(), source->collections.end());
  }
  return {names.begin(), names.end()};
}

const Output* Pipeline::output() const {
  const auto* output = steps_->empty() ? nullptr : steps_->back().As<std::shared_ptr<const Output>>();
  return output != nullptr ? output->get() : nullptr;
}

std::vector<std::string> Pipeline::StepNames() const {
  std::vector<std::string> names;
  std::ranges::transform(*steps_, std::back_inserter(names), &Step::name);
  return names;
}

Pipeline Pipeline::WithSteps(std::vector<Step> steps) const {
  return {std::move(steps), now_ms_, collation_};
}

Pipeline Pipeline::WithoutOutput() const {
  return {std::vector<Step>(steps_->begin(), steps_->end() - 1), now_ms_, collation_};
}

absl::StatusOr<Pipeline> Pipeline::WithFirstMatch(std::string_view filter) const {
  TERRANE_ASSIGN_OR_RETURN(Step match, Step::Parse("filter", "$match", ValueView(Type::kDocument, filter), now_ms_));
  std::vector<Step> steps = *steps_;
  steps.insert(steps.begin() + (makes_documents() ? 1 : 0), std::move(match));
  // Older shards choose their index by the first $match alone.
  if (!steps_->empty() && steps_->front().IsPlainMatch()) TERRANE_RETURN_IF_ERROR(Rewrite(now_ms_, &steps));
  return Pipeline(std::move(steps), now_ms_);
}

absl::StatusOr<Pipeline> Pipeline::After(const Pipeline& first) const {
  TERRANE_ASSIGN_OR_RETURN(const Pipeline collated, first.WithCollation(collation_));
  std::vector<Step> steps = collated.steps();
  steps.insert(steps.end(), steps_->begin(), steps_->end());
  if (steps.size() > kMaxStages)
    return InvalidArgument("with its views, the pipeline has more than ", kMaxStages, " stages");
  if (collation_.is_simple()) TERRANE_RETURN_IF_ERROR(Rewrite(now_ms_, &steps));
  return WithSteps(std::move(steps));
}

std::string Pipeline::PinCollations(std::string bson, uint32_t icu) {
  if (icu == 0 || bson.find(document::kCollationOperator) == std::string::npos ||
      !document::ValidateStructure(bson).ok())
    return bson;
  Builder stages;
  for (const Field& stage : Fields(bson)) {
    if (stage.value.type() != Type::kDocument) return bson;
    Builder pinned;
    for (const std::string own = document::Collation::PinWithin(stage.value.AsDocument(), icu);
         const Field& field : Fields(own)) {
      if (field.name == "$match" && field.value.type() == Type::kDocument) {
        pinned.AppendDocument(field.name, document::Collation::PinWithin(field.value.AsDocument(), icu));
      } else {
        pinned.AppendElement(field.element);
      }
    }
    stages.Append(stage.name, pinned);
  }
  return stages.Finish();
}

bool Pipeline::NamesCollation(std::string_view bson) {
  for (const Field& stage : Fields(bson)) {
    if (CollationIn(stage.value)) return true;
  }
  return false;
}

std::string Pipeline::filter() const {
  const bool has_filter = !steps_->empty() && steps_->front().IsPlainMatch();
  return has_filter ? std::string(steps_->front().operand.view().AsDocument()) : Builder().Finish();
}

bool Pipeline::keeps_documents() const {
  return std::ranges::all_of(*steps_, [](const Step& step) {
    return step.As<document::Filter>() != nullptr || step.As<Sort>() != nullptr || step.As<Skip>() != nullptr ||
           step.As<Limit>() != nullptr;
  });
}

Pipeline::Split Pipeline::SplitForShards() const {
  const auto cut = std::ranges::find_if_not(*steps_, NeedsOneDocument);
  std::vector<Step> shard(steps_->begin(), cut);
  std::vector<Step> merge(cut, steps_->end());
  if (!merge.empty()) {
    if (std::optional<Step> part = ShardPart(merge)) shard.push_back(*std::move(part));
    if (merge.front().As<Group>() != nullptr) merge.front().mode = Step::Mode::kMerge;
  }
  return {.shard = Pipeline(std::move(shard), now_ms_, collation_),
          .merge = Pipeline(std::move(merge), now_ms_, collation_)};
}

// The steps are fields of the message itself, so that their operands are nested as deeply as in the user's pipeline.
std::string Pipeline::ToBson() const {
  Builder out;
  out.Append("version", kVersion).Append("now", Value::Date(now_ms_));
  // Servers that know no collations refuse the field.
  if (!collation_.is_simple()) out.Append("collation", collation_.Spec());
  for (const Step& step : *steps_) {
    Builder one;
    one.Append("label", step.label).Append(step.name, step.operand);
    if (step.mode == Step::Mode::kPartial) one.Append("partial", true);
    if (step.needed) one.Append("needed", *step.needed);
    out.Append("step", one);
  }
  return out.Finish();
}

absl::StatusOr<Pipeline> Pipeline::FromBson(std::string_view bson) {
  return document::Metered([&]() -> absl::StatusOr<Pipeline> {
    TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStructure(bson), "part of a pipeline"));
    const std::optional<ValueView> version = document::FindDirect(bson, "version");
    const std::optional<int64_t> number = version ? version->ToInt64() : std::nullopt;
    if (!number) return InvalidArgument("part of a pipeline: it has no version");
    if (*number > kVersion) {
      return FailedPrecondition("part of a pipeline has version ", *number, ", this server knows only ", kVersion,
                                "; upgrade it");
    }
    const std::optional<ValueView> now = document::FindDirect(bson, "now");
    if (!now || now->type() != Type::kDate) return InvalidArgument("part of a pipeline: it has no time");
    const int64_t now_ms = now->AsDateMs();
    document::Collation collation;
    if (const std::optional<ValueView> spec = document::FindDirect(bson, "collation")) {
      TERRANE_ASSIGN_OR_RETURN(collation, document::Collation::Parse(*spec));
    }
    std::vector<Step> steps;
    for (const Field& field : Fields(bson)) {
      if (field.name == "version" || field.name == "now" || field.name == "collation") continue;
      if (field.name != "step" || field.value.type() != Type::kDocument) {
        return InvalidArgument("part of a pipeline: unknown field '", field.name, "'");
      }
      TERRANE_ASSIGN_OR_RETURN(Step step, ReadStep(field.value.AsDocument(), now_ms));
      steps.push_back(std::move(step));
    }
    Pipeline part(std::move(steps), now_ms, collation);
    part.is_for_shards_ = true;
    return part;
  });
}

std::vector<std::string_view> StageNames() {
  return {AllStages().begin(), AllStages().end()};
}

std::vector<std::string_view> AccumulatorNames() {
  std::vector<std::string_view> names;
  std::ranges::transform(AllAccumulators(), std::back_inserter(names), &AccumulatorName::name);
  return names;
}

}  // namespace terrane::query
