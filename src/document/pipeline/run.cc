#include "document/pipeline/run.h"

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/stage_chain.h"
#include "document/work_meter.h"

namespace terrane::query {
namespace {

class SinkStage : public Stage {
 public:
  SinkStage(Run::Sink sink, const std::vector<Step>& steps, size_t max_bytes)
      : Stage(nullptr),
        sink_(std::move(sink)),
        label_(steps.empty() ? "pipeline" : steps.back().label),
        max_bytes_(max_bytes) {}

  absl::Status Add(std::string_view document) override {
    if (document.size() > max_bytes_) {
      return InvalidArgument(label_, ": a result has ", document.size(), " bytes, the limit is ", max_bytes_);
    }
    ++count_;
    sink_(document);
    return absl::OkStatus();
  }

  uint64_t count() const { return count_; }

 private:
  const Run::Sink sink_;
  const std::string label_;
  const size_t max_bytes_;
  uint64_t count_ = 0;
};

// Without the steps that the caller has applied.
std::span<const Step> StepsToRun(const Pipeline& pipeline, bool is_filtered) {
  const std::span<const Step> steps = pipeline.steps();
  if (!is_filtered || steps.empty()) return steps;
  if (pipeline.ranked_filter() != nullptr) return steps.subspan(FirstMatchesOf(pipeline).steps);
  return steps.subspan(steps.front().IsPlainMatch() ? 1 : 0);
}

}  // namespace

struct Run::Parts {
  Parts(Pipeline whole, const RunSettings& settings, Sink results)
      : pipeline(std::move(whole)),
        state(pipeline, settings),
        sink(std::move(results), pipeline.steps(),
             pipeline.is_for_shards() ? size_t{kMostResultsAtOnce} : settings.max_result_bytes),
        stages(StepsToRun(pipeline, settings.is_filtered), document::FieldSet::All(), &state, &sink) {}

  const Pipeline pipeline;
  RunState state;
  SinkStage sink;
  StageChain stages;
};

Run::Run(const Pipeline& pipeline, RunSettings settings, Sink sink)
    : parts_(std::make_unique<Parts>(pipeline, settings, std::move(sink))) {}

Run::~Run() = default;

absl::Status Run::Add(std::string_view document) {
  return document::Metered([&]() -> absl::Status {
    TERRANE_RETURN_IF_ERROR(parts_->stages.Add(document));
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const bool has_resumed, parts_->stages.Resume());
      if (!has_resumed) return absl::OkStatus();
      TERRANE_RETURN_IF_ERROR(parts_->state.Continue());
    }
  });
}

int64_t Run::memory_bytes() const {
  return parts_->state.memory_bytes;
}

bool Run::wants_more() const {
  return parts_->stages.wants_more();
}

absl::StatusOr<bool> Run::Next() {
  return document::Metered([&]() -> absl::StatusOr<bool> {
    const uint64_t before = parts_->sink.count();
    while (!parts_->stages.has_ended()) {
      TERRANE_RETURN_IF_ERROR(parts_->stages.Next());
      if (parts_->sink.count() > before) return true;
      TERRANE_RETURN_IF_ERROR(parts_->state.Continue());
    }
    return false;
  });
}

absl::Status Run::Finish() {
  for (bool more = true; more;) {
    TERRANE_ASSIGN_OR_RETURN(more, Next());
  }
  return absl::OkStatus();
}

}  // namespace terrane::query
