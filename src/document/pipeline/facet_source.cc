// $facet: gives each document to several pipelines, and makes one document of all their results.
#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/options.h"
#include "document/pipeline/source.h"
#include "document/search/meta.h"

namespace terrane::query {
namespace {

struct FacetPlan final : SourcePlan {
  std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const override;
  document::FieldSet Needs(document::FieldSet /*later*/) const override {
    document::FieldSet fields;
    for (const auto& facet : facets) fields.Add(FieldsNeededBy(facet.second.steps()));
    return fields;
  }

  std::vector<std::pair<std::string, Pipeline>> facets;
};

// What a facet gets next. All facets take a document before the one after it is read.
struct FacetInput {
  const std::string* document = nullptr;
  bool has_ended = false;
  bool is_wanted = false;  // the facet has asked for a document that is not there yet
};

class FacetInputSource final : public Source {
 public:
  explicit FacetInputSource(FacetInput* input) : input_(*input) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (input_.document != nullptr) {
      *document = *std::exchange(input_.document, nullptr);
      return Pulled::kDocument;
    }
    input_.is_wanted = !input_.has_ended;
    return input_.has_ended ? Pulled::kEnd : Pulled::kWaiting;
  }

 private:
  FacetInput& input_;
};

class FacetSource final : public Source {
 public:
  FacetSource(const Step& step, const FacetPlan& plan, FlowState* state, std::unique_ptr<Source> input)
      : step_(step), state_(*state), held_(&state->run), input_(std::move(input)) {
    for (const auto& [name, pipeline] : plan.facets) {
      Facet& facet = facets_.emplace_back();
      facet.name = name;
      facet.source = PipeThrough(pipeline, std::make_unique<FacetInputSource>(&facet.input), state);
    }
  }

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (facets_.empty()) return Pulled::kEnd;
    while (true) {
      bool waits = false;
      for (Facet& facet : facets_) {
        TERRANE_RETURN_IF_ERROR(Collect(&facet, document));
        waits = waits || (facet.source != nullptr && !facet.input.is_wanted);
      }
      if (waits) return Pulled::kWaiting;
      if (std::ranges::all_of(facets_, [](const Facet& facet) { return facet.source == nullptr; })) break;
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, input_->Pull(&current_));
      if (pulled == Pulled::kWaiting) return pulled;
      const bool has_ended = pulled == Pulled::kEnd;
      for (Facet& facet : facets_) facet.input = {.document = has_ended ? nullptr : &current_, .has_ended = has_ended};
    }
    input_.reset();
    document::Builder all;
    for (const Facet& facet : facets_) all.Append(facet.name, facet.results);
    facets_.clear();
    held_.Set(0);
    *document = all.Finish();
    TERRANE_RETURN_IF_ERROR(Annotate(CheckLevels(*document), step_.label));
    return Pulled::kDocument;
  }

 private:
  struct Facet {
    std::string_view name;
    FacetInput input;
    std::unique_ptr<Source> source;  // null: it has ended
    document::ArrayBuilder results;
  };

  // Takes the results of a facet until it waits or ends.
  absl::Status Collect(Facet* facet, std::string* result) {
    constexpr int64_t kElementBytes = 10;
    while (facet->source != nullptr && !facet->input.is_wanted) {
      const absl::StatusOr<Pulled> pulled = facet->source->Pull(result);
      if (!pulled.ok()) return Annotate(pulled.status(), StrCat(step_.label, ": field '", facet->name, "'"));
      if (*pulled == Pulled::kEnd) facet->source.reset();
      if (*pulled != Pulled::kDocument) break;
      document::DropMeta(result);
      facet->results.AddDocument(*result);
      held_.Add(static_cast<int64_t>(result->size()) + kElementBytes);
      TERRANE_RETURN_IF_ERROR(state_.run.CheckMemory(step_.label));
    }
    return absl::OkStatus();
  }

  const Step& step_;
  FlowState& state_;
  HeldMemory held_;
  std::unique_ptr<Source> input_;
  std::string current_;
  std::deque<Facet> facets_;  // empty: the result is given
};

std::unique_ptr<Source> FacetPlan::MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const {
  return std::make_unique<FacetSource>(step, *this, state, std::move(input));
}

}  // namespace

ParsedSource ParseFacet(document::ValueView operand, int64_t now_ms) {
  if (operand.type() != document::Type::kDocument) return NeedsObject(operand);
  auto plan = std::make_shared<FacetPlan>();
  for (const document::Field& field : document::Fields(operand.AsDocument())) {
    const std::string what = StrCat("field '", field.name, "'");
    if (!CheckPath("", field.name).ok() || field.name.find('.') != field.name.npos)
      return InvalidArgument(what, ": a name must not be empty, begin with $ or contain a dot");
    if (std::ranges::any_of(plan->facets, [&](const auto& facet) { return facet.first == field.name; }))
      return InvalidArgument(what, " is there twice");
    if (field.value.type() != document::Type::kArray) return InvalidArgument(what, " must be an array of stages");
    TERRANE_ASSIGN_OR_RETURN(Pipeline pipeline, plan->AddPipeline(what, field.value.AsDocument(), now_ms));
    for (const Step& step : pipeline.steps()) {
      if (step.name == "$facet" || step.name == "$documents")
        return Mistaken({Flaw::kPlace, "", "$facet"}, what, " must not contain ", step.name);
    }
    if (pipeline.ranked_filter() != nullptr)
      return Mistaken({Flaw::kPlace, "", "$facet"}, what, " must not contain $text or $geoNear");
    plan->facets.emplace_back(field.name, std::move(pipeline));
  }
  if (plan->facets.empty()) return InvalidArgument("needs at least one field with an array of stages");
  return plan;
}

}  // namespace terrane::query
