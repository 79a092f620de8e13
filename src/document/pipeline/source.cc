#include "document/pipeline/source.h"

#include <algorithm>
#include <deque>
#include <span>
#include <utility>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/pipeline/run.h"
#include "document/pipeline/stage_chain.h"
#include "document/projection/shared_document.h"

namespace terrane::query {
namespace {

class ListSource final : public Source {
 public:
  explicit ListSource(std::vector<std::string_view> documents) : documents_(std::move(documents)) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (next_ == documents_.size()) return Pulled::kEnd;
    *document = documents_[next_++];
    return Pulled::kDocument;
  }

 private:
  const std::vector<std::string_view> documents_;
  size_t next_ = 0;
};

// Keeps the results of stages until they are pulled.
class QueueStage final : public Stage {
 public:
  QueueStage(std::string_view label, RunState* state) : Stage(nullptr), label_(label), state_(state), held_(state) {}

  absl::Status Add(std::string_view document) override {
    if (held_.bytes() > kMostResultsAtOnce) return TooManyResults();
    held_.Add(BytesOf(document));
    documents_.emplace_back(std::move(spare_)).assign(document);
    return documents_.size() > 1 ? state_->CheckMemory(label_) : absl::OkStatus();
  }

  // False: there is none.
  bool Take(std::string* document) {
    if (documents_.empty()) return false;
    spare_ = std::exchange(*document, std::move(documents_.front()));
    document::ReleaseIfLarge(&spare_);
    documents_.pop_front();
    held_.Add(-BytesOf(*document));
    return true;
  }

 private:
  static int64_t BytesOf(std::string_view document) { return static_cast<int64_t>(document.size()); }

  const std::string_view label_;
  RunState* const state_;
  HeldMemory held_;
  std::deque<std::string> documents_;
  std::string spare_;  // a buffer for the next one
};

// Pushes the documents of its input through stages.
class StagesSource final : public Source {
 public:
  // There is at least one step. `later` are the fields that are needed of the results.
  StagesSource(std::span<const Step> steps, const document::FieldSet& later, std::unique_ptr<Source> input,
               FlowState* state)
      : state_(*state),
        input_(std::move(input)),
        results_(steps.back().label, &state->run),
        stages_(steps, later, &state->run, &results_) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    while (!results_.Take(document)) {
      if (stages_.has_ended()) return Pulled::kEnd;
      if (state_.ShouldPause()) return Pulled::kWaiting;
      TERRANE_RETURN_IF_ERROR(state_.run.Continue());
      if (input_ == nullptr) {
        TERRANE_RETURN_IF_ERROR(stages_.Next());
        continue;
      }
      TERRANE_ASSIGN_OR_RETURN(const bool has_resumed, stages_.Resume());
      if (has_resumed) continue;
      Pulled pulled = Pulled::kEnd;
      if (stages_.wants_more()) {
        TERRANE_ASSIGN_OR_RETURN(pulled, input_->Pull(document));
      }
      if (pulled == Pulled::kWaiting) return pulled;
      if (pulled == Pulled::kEnd) input_.reset();
      if (pulled == Pulled::kDocument) TERRANE_RETURN_IF_ERROR(stages_.Add(*document));
    }
    return Pulled::kDocument;
  }

 private:
  FlowState& state_;
  std::unique_ptr<Source> input_;  // null: it has ended, or is not needed any more
  QueueStage results_;
  StageChain stages_;
};

class FailedSource final : public Source {
 public:
  explicit FailedSource(absl::Status error) : error_(std::move(error)) {}
  absl::StatusOr<Pulled> Pull(std::string* /*document*/) override { return error_; }

 private:
  const absl::Status error_;
};

// Keeps the steps alive to which the sources of a pipeline refer.
class PipelineSource final : public Source {
 public:
  PipelineSource(Pipeline pipeline, std::unique_ptr<Source> input, FlowState* state)
      : pipeline_(std::move(pipeline)), last_(std::move(input)) {
    std::span<const Step> rest = pipeline_.steps();
    while (!rest.empty()) {
      size_t stages = 0;
      while (stages < rest.size() && rest[stages].source() == nullptr) ++stages;
      last_ = stages == 0 ? rest.front().source()->MakeSource(rest.front(), state, std::move(last_))
                          : std::make_unique<StagesSource>(rest.first(stages), FieldsNeededBy(rest.subspan(stages)),
                                                           std::move(last_), state);
      rest = rest.subspan(std::max<size_t>(stages, 1));
    }
  }

  absl::StatusOr<Pulled> Pull(std::string* document) override { return last_->Pull(document); }

 private:
  const Pipeline pipeline_;
  std::unique_ptr<Source> last_;
};

}  // namespace

std::unique_ptr<Source> SourceOf(std::vector<std::string_view> documents) {
  return std::make_unique<ListSource>(std::move(documents));
}

std::unique_ptr<Source> PipeThrough(const Pipeline& pipeline, std::unique_ptr<Source> input, FlowState* state) {
  absl::StatusOr<Pipeline> collated = pipeline.WithCollation(state->run.collation());
  const absl::Status status = collated.ok() ? collated->CheckCollation(state->run.collation()) : collated.status();
  if (!status.ok()) return std::make_unique<FailedSource>(status);
  return std::make_unique<PipelineSource>(*std::move(collated), std::move(input), state);
}

std::unique_ptr<Source> OpenPipeline(const Pipeline& pipeline, const std::string& collection, FlowState* state) {
  if (pipeline.makes_documents()) return PipeThrough(pipeline, nullptr, state);
  if (state->host != nullptr) {
    const absl::StatusOr<Pipeline> collated = pipeline.WithCollation(state->run.collation());
    if (!collated.ok()) return std::make_unique<FailedSource>(collated.status());
    const absl::StatusOr<std::optional<View>> asked = state->host->ViewOf(collection, *collated);
    if (!asked.ok()) return std::make_unique<FailedSource>(asked.status());
    const std::optional<View>& view = *asked;
    if (!view) {
      std::unique_ptr<Source> ends = OpenEndsOfGroups(*collated, collection, state);
      return ends != nullptr ? std::move(ends) : OpenOnShards(*collated, collection, state);
    }
    const absl::StatusOr<Pipeline> whole = collated->After(view->pipeline);
    return whole.ok() ? OpenPipeline(*whole, view->source, state) : std::make_unique<FailedSource>(whole.status());
  }
  std::vector<std::string_view> documents;
  const auto found = state->collections->find(collection);
  if (found != state->collections->end()) documents.assign(found->second.begin(), found->second.end());
  return PipeThrough(pipeline, SourceOf(std::move(documents)), state);
}

absl::StatusOr<Pipeline> SourcePlan::AddPipeline(std::string_view what, std::string_view bson, int64_t now_ms) {
  absl::StatusOr<Pipeline> pipeline = Pipeline::Parse(bson, now_ms);
  if (!pipeline.ok()) return Annotate(pipeline.status(), what);
  if (pipeline->output() != nullptr)
    return Mistaken({Flaw::kPlace}, what, " must not contain ", pipeline->steps().back().name);
  if (!pipeline->collation().is_simple()) return InvalidArgument(what, " must not contain $collation");
  for (std::string& name : pipeline->OtherCollections()) collections.push_back(std::move(name));
  return pipeline;
}

absl::Status CheckOtherCollection(std::string_view option, std::string_view name, const Pipeline& pipeline) {
  if (!name.empty() || pipeline.makes_documents()) return absl::OkStatus();
  return InvalidArgument("needs the name of a collection in '", option, "', or a pipeline that begins with $documents");
}

}  // namespace terrane::query
