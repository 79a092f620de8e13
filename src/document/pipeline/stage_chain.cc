#include "document/pipeline/stage_chain.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/status.h"
#include "document/projection/shared_document.h"

namespace terrane::query {
namespace {

using document::FieldSet;
using document::SharedDocument;
using document::Transform;

class SplitStage final : public Stage {
 public:
  SplitStage(std::shared_ptr<SharedDocument> shared, Stage* next) : Stage(next), shared_(std::move(shared)) {}

  absl::Status Add(std::string_view document) override {
    absl::Status status = next_->Add(shared_->Split(document));
    shared_->Release();
    return status;
  }

 private:
  const std::shared_ptr<SharedDocument> shared_;
};

class JoinStage final : public Stage {
 public:
  JoinStage(std::shared_ptr<SharedDocument> shared, Stage* next) : Stage(next), shared_(std::move(shared)) {}

  absl::Status Add(std::string_view document) override { return next_->Add(shared_->Join(document)); }

 private:
  const std::shared_ptr<SharedDocument> shared_;
};

// The steps [begin, end) get only some fields. If there are no such steps, the others are just left out.
struct Sharing {
  size_t begin = 0;
  size_t end = 0;
  std::shared_ptr<SharedDocument> shared;
};

// Whether the step makes its results at once, and passes on the fields that it does not name.
bool ChangesInPassing(const Step& step) {
  const auto* const transform = step.As<Transform>();
  return step.As<Unwind>() != nullptr || (transform != nullptr && transform->passes_others());
}

bool OnlyChooses(const Step& step) {
  return step.As<document::Filter>() != nullptr || step.As<Skip>() != nullptr || step.As<Limit>() != nullptr;
}

// Adds the fields that the step may write. False: it has results of another shape.
bool AddWritten(const Step& step, FieldSet* fields) {
  if (const auto* unwind = step.As<Unwind>()) {
    if (!unwind->index_field.empty()) fields->AddPath(unwind->index_field);
    return true;
  }
  if (ChangesInPassing(step)) fields->Add(step.As<Transform>()->named());
  return ChangesInPassing(step) || OnlyChooses(step) || step.As<Sort>() != nullptr;
}

// The fields that the results of the step may have.
FieldSet FieldsAfter(const Step& step, FieldSet before) {
  if (AddWritten(step, &before)) return before;
  if (const auto* transform = step.As<Transform>()) return transform->named();
  const auto* const group = step.As<Group>();
  if (group == nullptr || step.mode == Step::Mode::kPartial) return FieldSet::All();
  FieldSet fields;
  for (const Accumulator& accumulator : group->accumulators) fields.AddPath(accumulator.field);
  return fields.AddPath("_id");
}

// The longest series from `begin` on that is worth sharing a document, with the fields that it works on.
std::optional<std::pair<size_t, FieldSet>> FindSeries(std::span<const Step> steps, size_t begin) {
  if (!ChangesInPassing(steps[begin])) return std::nullopt;
  std::optional<std::pair<size_t, FieldSet>> series;
  FieldSet worked;
  for (size_t i = begin; i < steps.size() && (ChangesInPassing(steps[i]) || OnlyChooses(steps[i])); ++i) {
    worked = steps[i].Needs(std::move(worked));
    AddWritten(steps[i], &worked);
    if (worked.is_all()) break;
    // A single $set copies the document once, as joining it would.
    if (ChangesInPassing(steps[i]) && (i > begin || steps[i].As<Unwind>() != nullptr)) series.emplace(i + 1, worked);
  }
  return series;
}

// Whether the step is cheaper without the fields of its input that are not needed.
bool GainsByLess(const Step& step, const FieldSet& present) {
  constexpr int64_t kFewSorted = 100;
  if (OnlyChooses(step)) return false;
  if (step.As<Sort>() != nullptr) return step.needed.value_or(INT64_MAX) > kFewSorted;
  const auto* const transform = step.As<Transform>();
  if (transform != nullptr && transform->named().is_all()) return false;
  // These copy nothing that they do not need. They only find their fields faster, which counts in a wide document.
  const bool only_reads = step.As<Group>() != nullptr || (transform != nullptr && !transform->passes_others());
  return !only_reads || present.is_all();
}

std::vector<Sharing> PlanSharing(std::span<const Step> steps, const FieldSet& later) {
  if (later.is_all() && std::ranges::all_of(steps, OnlyChooses)) return {};
  std::vector<FieldSet> needed(steps.size() + 1, later);  // before each step, and after the last
  for (size_t i = steps.size(); i > 0; --i) needed[i - 1] = steps[i - 1].Needs(needed[i]);
  std::vector<Sharing> plan;
  FieldSet present = FieldSet::All();
  for (size_t i = 0; i <= steps.size();) {
    size_t end = i + 1;
    if (const auto series = i < steps.size() ? FindSeries(steps, i) : std::nullopt) {
      end = series->first;
      plan.push_back({i, end, std::make_shared<SharedDocument>(series->second, needed[end])});
      if (!needed[end].HasAllOf(present)) present = FieldSet(series->second).Add(needed[end]);
    } else if (!needed[i].HasAllOf(present) && (i == steps.size() || GainsByLess(steps[i], present))) {
      plan.push_back({i, i, std::make_shared<SharedDocument>(needed[i], FieldSet())});
      present = needed[i];
    }
    for (; i < end; ++i) {
      if (i < steps.size()) present = FieldsAfter(steps[i], std::move(present));
    }
  }
  return plan;
}

}  // namespace

StageChain::StageChain(std::span<const Step> steps, const FieldSet& later, RunState* state, Stage* last) : last_(last) {
  std::vector<Sharing> plan = PlanSharing(steps, later);
  for (size_t i = steps.size();; --i) {
    if (!plan.empty() && plan.back().begin == i) {
      stages_.push_back(std::make_unique<SplitStage>(plan.back().shared, &first()));
      plan.pop_back();
    }
    if (i == 0) break;
    if (!plan.empty() && plan.back().end == i)
      stages_.push_back(std::make_unique<JoinStage>(plan.back().shared, &first()));
    stages_.push_back(MakeStage(steps[i - 1], state, &first()));
    if (steps[i - 1].stage() != nullptr) resuming_.push_back(stages_.back().get());
  }
}

absl::StatusOr<bool> StageChain::ResumeOne() {
  for (Stage* const stage : resuming_) {
    absl::StatusOr<bool> has_resumed = stage->Resume();
    if (!has_resumed.ok() || *has_resumed) return has_resumed;
  }
  return false;
}

absl::Status StageChain::Next() {
  TERRANE_ASSIGN_OR_RETURN(const bool has_resumed, Resume());
  if (has_resumed) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const bool has_more, first().Next());
  if (has_more) return absl::OkStatus();
  // A stage that is done frees its memory before the next one gives its results.
  if (!resuming_.empty() && resuming_.back() == &first()) resuming_.pop_back();
  stages_.pop_back();
  return absl::OkStatus();
}

}  // namespace terrane::query
