#include "query/run.h"

#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "document/work_meter.h"
#include "query/needs.h"
#include "query/stage.h"

namespace terrane::query {
namespace {

class SinkStage : public Stage {
 public:
  SinkStage(Run::Sink sink, const std::vector<Step>& steps, size_t max_bytes)
      : Stage(nullptr),
        sink_(std::move(sink)),
        label_(steps.empty() ? "pipeline" : steps.back().label),
        max_bytes_(!steps.empty() && steps.back().mode == Step::Mode::kPartial ? kMaxPartialBytes : max_bytes) {}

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

}  // namespace

struct Run::Parts {
  Pipeline pipeline;
  RunState state;
  SinkStage sink;
  std::vector<std::unique_ptr<Stage>> stages;  // the last one first
};

Run::Run(const Pipeline& pipeline, RunSettings settings, Sink sink)
    : parts_(new Parts{.pipeline = pipeline,
                       .state = RunState(pipeline, settings),
                       .sink = SinkStage(std::move(sink), pipeline.steps(), settings.max_result_bytes),
                       .stages = {}}) {
  const std::vector<Step>& steps = parts_->pipeline.steps();
  size_t decided = settings.is_filtered && !steps.empty() && steps.front().IsPlainMatch() ? 1 : 0;
  if (settings.is_filtered && pipeline.ranked_filter() != nullptr) decided = FirstMatchesOf(pipeline).steps;
  Stage* next = &parts_->sink;
  for (size_t i = steps.size(); i > decided; --i) {
    next = parts_->stages.emplace_back(MakeStage(steps[i - 1], &parts_->state, next)).get();
  }
}

Run::~Run() = default;

absl::Status Run::Add(std::string_view document) {
  return document::Metered([&]() -> absl::Status {
    return parts_->stages.empty() ? parts_->sink.Add(document) : parts_->stages.back()->Add(document);
  });
}

int64_t Run::memory_bytes() const {
  return parts_->state.memory_bytes;
}

bool Run::wants_more() const {
  return parts_->stages.empty() || parts_->stages.back()->wants_more();
}

absl::StatusOr<bool> Run::Next() {
  return document::Metered([&]() -> absl::StatusOr<bool> {
    const uint64_t before = parts_->sink.count();
    while (!parts_->stages.empty()) {
      TERRANE_ASSIGN_OR_RETURN(const bool more, parts_->stages.back()->Next());
      // A stage that is done frees its memory before the next one gives its results.
      if (!more) parts_->stages.pop_back();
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
