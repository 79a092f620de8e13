// Internal: the stages of a run. Each takes documents and passes on what becomes of them to the next one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/pipeline/run.h"
#include "document/pipeline/spill.h"
#include "document/pipeline/step.h"
#include "document/projection/field_set.h"
#include "document/sort_order.h"

namespace terrane::query {

// Of a document with computed fields that another stage takes. Only results must fit into kMaxDocumentBytes.
inline constexpr size_t kMostBytesBetweenStages = size_t{100} << 20;

// What all stages of a run share.
struct RunState {
  RunState(const Pipeline& pipeline, RunSettings settings)
      : max_memory_bytes(settings.max_memory_bytes),
        check(std::move(settings.check)),
        spill(settings.spill),
        evaluation(pipeline.now_ms(), settings.seed, pipeline.collation()) {}

  document::Collation collation() const { return evaluation.collation(); }

  // kResourceExhausted: the stages hold more memory than they may. To be called after a stage has taken some.
  absl::Status CheckMemory(std::string_view label) const;
  // Whether a stage that holds so many bytes should write them to a temporary file.
  bool ShouldSpill(int64_t held) const;
  // For each turn of a long loop. Asks the caller now and then whether to continue.
  absl::Status Continue();

  const int64_t max_memory_bytes;
  const std::function<absl::Status()> check;
  SpillSpace* const spill;  // null: there are no temporary files
  document::Evaluation evaluation;
  int64_t memory_bytes = 0;
  uint32_t turns = 0;
};

// Counts memory for the run as long as this object lives.
class HeldMemory {
 public:
  explicit HeldMemory(RunState* state) : state_(*state) {}
  ~HeldMemory() { Set(0); }
  HeldMemory(const HeldMemory&) = delete;
  HeldMemory& operator=(const HeldMemory&) = delete;

  int64_t bytes() const { return bytes_; }
  void Add(int64_t bytes) {
    bytes_ += bytes;
    state_.memory_bytes += bytes;
  }
  void Set(int64_t bytes) { Add(bytes - bytes_); }

 private:
  RunState& state_;
  int64_t bytes_ = 0;
};

class Stage {
 public:
  virtual ~Stage() = default;
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;

  virtual absl::Status Add(std::string_view document) = 0;

  // For stages that keep documents until they have all: passes on the next result. False: there is none left.
  virtual absl::StatusOr<bool> Next() { return false; }

  // For stages that have results before their input ends, but too many at once: passes on the next one. False: it needs
  // more input first.
  virtual absl::StatusOr<bool> Resume() { return false; }

  // False: more documents would not change the results.
  virtual bool wants_more() const { return next_ == nullptr || next_->wants_more(); }

 protected:
  // `next` is null for the last stage.
  explicit Stage(Stage* next) : next_(next) {}

  Stage* const next_;
};

// A step that needs all documents, and of which shards can do nothing.
class StagePlan {
 public:
  virtual ~StagePlan() = default;
  virtual std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next) const = 0;
  // As Step::Needs.
  virtual document::FieldSet Needs(document::FieldSet later) const = 0;

  document::SortOrder input_order;  // which a $sort before the step provides; without parts: none
};

using ParsedStage = absl::StatusOr<std::shared_ptr<const StagePlan>>;
ParsedStage ParseBucketAuto(document::ValueView operand);
ParsedStage ParseDensify(document::ValueView operand);
ParsedStage ParseSetWindowFields(document::ValueView operand);

// `step` and `state` must outlive the stage.
std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next);
std::unique_ptr<Stage> MakeGroupStage(const Step& step, RunState* state, Stage* next);
std::unique_ptr<Stage> MakeRedactStage(const Step& step, RunState* state, Stage* next);
std::unique_ptr<Stage> MakeSortStage(const Step& step, RunState* state, Stage* next);
std::unique_ptr<Stage> MakeUnwindStage(const Step& step, RunState* state, Stage* next);

}  // namespace terrane::query
