#include "document/pipeline/stage.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/status.h"
#include "document/projection/shared_document.h"
#include "document/work_meter.h"

namespace terrane::query {
namespace {

class MatchStage : public Stage {
 public:
  MatchStage(const Step& step, Stage* next) : Stage(next), step_(step), filter_(*step.As<document::Filter>()) {}

  absl::Status Add(std::string_view document) override {
    const absl::StatusOr<bool> matches = filter_.Check(document);
    if (!matches.ok()) return Annotate(matches.status(), step_.label);
    return *matches ? next_->Add(document) : absl::OkStatus();
  }

 private:
  const Step& step_;
  const document::Filter& filter_;
};

class TransformStage : public Stage {
 public:
  TransformStage(const Step& step, RunState* state, Stage* next)
      : Stage(next), step_(step), transform_(*step.As<document::Transform>()), state_(state) {}

  absl::Status Add(std::string_view document) override {
    absl::Status status = transform_.Apply(document, kMostBytesBetweenStages, &state_->evaluation, &changed_);
    if (!status.ok()) return Annotate(status, step_.label);
    status = next_->Add(changed_);
    document::ReleaseIfLarge(&changed_);
    return status;
  }

 private:
  const Step& step_;
  const document::Transform& transform_;
  RunState* const state_;
  std::string changed_;
};

class SkipStage : public Stage {
 public:
  SkipStage(const Step& step, Stage* next) : Stage(next), left_(step.As<Skip>()->count) {}

  absl::Status Add(std::string_view document) override {
    if (left_ == 0) return next_->Add(document);
    --left_;
    return absl::OkStatus();
  }

 private:
  int64_t left_;
};

class LimitStage : public Stage {
 public:
  LimitStage(const Step& step, Stage* next) : Stage(next), left_(step.As<Limit>()->count) {}

  absl::Status Add(std::string_view document) override {
    if (left_ == 0) return absl::OkStatus();
    --left_;
    return next_->Add(document);
  }
  bool wants_more() const override { return left_ > 0 && next_->wants_more(); }

 private:
  int64_t left_;
};

// For a step that reads or writes collections, where there are none.
class RefusingStage : public Stage {
 public:
  RefusingStage(const Step& step, Stage* next) : Stage(next), step_(step) {}

  absl::Status Add(std::string_view /*document*/) override { return Refusal(); }
  absl::StatusOr<bool> Next() override { return Refusal(); }

 private:
  absl::Status Refusal() const { return InvalidArgument(step_.label, ": is not supported in this pipeline"); }

  const Step& step_;
};

}  // namespace

absl::Status RunState::CheckMemory(std::string_view label) const {
  document::WorkMeter::Check();
  if (memory_bytes <= max_memory_bytes) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kResourceExhausted, label, ": the pipeline needs more memory than its limit of ",
                    max_memory_bytes, " bytes; filter or limit the documents before this stage",
                    spill == nullptr ? ", or allow temporary files (allowDiskUse, --allow-disk-use)" : "");
}

bool RunState::ShouldSpill(int64_t held) const {
  // A stage leaves room for the next one, which fills while this one gives its results. If others have taken the room,
  // it still gathers enough to keep the number of writes small.
  const bool is_tight = memory_bytes > max_memory_bytes - max_memory_bytes / 8;
  return spill != nullptr && held > max_memory_bytes / (is_tight ? 64 : 3);
}

absl::Status RunState::Continue() {
  document::WorkMeter::Check();
  constexpr uint32_t kTurns = 256;
  return ++turns % kTurns == 0 && check ? check() : absl::OkStatus();
}

std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next) {
  if (step.As<document::Filter>() != nullptr) return std::make_unique<MatchStage>(step, next);
  if (step.As<document::Transform>() != nullptr) return std::make_unique<TransformStage>(step, state, next);
  if (step.As<Skip>() != nullptr) return std::make_unique<SkipStage>(step, next);
  if (step.As<Limit>() != nullptr) return std::make_unique<LimitStage>(step, next);
  if (step.As<Unwind>() != nullptr) return MakeUnwindStage(step, state, next);
  if (step.As<Redact>() != nullptr) return MakeRedactStage(step, state, next);
  if (step.As<Sort>() != nullptr) return MakeSortStage(step, state, next);
  if (step.As<Group>() != nullptr) return MakeGroupStage(step, state, next);
  if (step.stage() != nullptr) return step.stage()->MakeStage(step, state, next);
  return std::make_unique<RefusingStage>(step, next);
}

}  // namespace terrane::query
