// $bucketAuto: sorts the documents by a value, and divides them into groups of about the same size. Equal values stay in
// one group.
#include <algorithm>
#include <cmath>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression_node.h"
#include "document/pipeline/accumulator_state.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/granularity.h"
#include "document/pipeline/options.h"
#include "document/pipeline/short_forms.h"
#include "document/pipeline/sorter.h"
#include "document/pipeline/stage.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::FindDirect;
using document::Value;
using document::ValueView;

struct BucketAutoPlan final : StagePlan {
  std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next) const override;
  document::FieldSet Needs(document::FieldSet /*later*/) const override { return group.Needs(); }

  Group group;
  std::vector<int64_t> counts;  // `n` of each accumulator
  int64_t buckets = 0;
  std::optional<Granularity> granularity;
};

// The sorter has the documents as {v: value, d: document}.
class BucketAutoStage final : public Stage {
 public:
  BucketAutoStage(const Step& step, const BucketAutoPlan& plan, RunState* state, Stage* next)
      : Stage(next), step_(step), plan_(plan), state_(state), sorter_(state, step.label), held_(state) {}

  absl::Status Add(std::string_view document) override {
    state_->evaluation.Begin(document);
    const absl::StatusOr<std::optional<ValueView>> value = plan_.group.id.Evaluate(&state_->evaluation);
    if (!value.ok()) return Annotate(value.status(), StrCat(step_.label, ": groupBy"));
    const ValueView key = value->value_or(ValueView());
    if (plan_.granularity) TERRANE_RETURN_IF_ERROR(Annotate(Granularity::Check(key), step_.label));
    return sorter_.Add(state_->collation().EncodeKey(key),
                       Builder().Append("v", key).AppendDocument("d", document).Finish());
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    TERRANE_ASSIGN_OR_RETURN(const Sorter::Entry* const entry, sorter_.Next());
    if (entry == nullptr) {
      if (size_ > 0) TERRANE_RETURN_IF_ERROR(EndBucket(plan_.granularity ? plan_.granularity->Above(last_) : last_));
      return false;
    }
    const ValueView value = *FindDirect(entry->value, "v");
    const int64_t usual = std::llround(static_cast<double>(sorter_.size()) / static_cast<double>(plan_.buckets));
    if (size_ >= std::max<int64_t>(usual, 1) && ended_ + 1 < plan_.buckets &&
        state_->collation().Compare(value, last_) != 0) {
      if (const std::optional<Value> boundary = BoundaryBefore(value)) TERRANE_RETURN_IF_ERROR(EndBucket(*boundary));
    }
    if (size_++ == 0) BeginBucket(value);
    last_ = Value(value);
    TERRANE_RETURN_IF_ERROR(Annotate(Accumulate(FindDirect(entry->value, "d")->AsDocument()), step_.label));
    TERRANE_RETURN_IF_ERROR(state_->CheckMemory(step_.label));
    return true;
  }

  bool wants_more() const override { return true; }

 private:
  // Where a full bucket ends. nullopt: there is no round number up to this value, so the bucket takes it too.
  std::optional<Value> BoundaryBefore(ValueView value) const {
    if (!plan_.granularity) return Value(value);
    if (document::Equal(last_, Value::Int32(0))) return plan_.granularity->Below(value);
    Value round = plan_.granularity->Above(last_);
    if (document::Compare(round, value) > 0) return std::nullopt;
    return round;
  }

  void BeginBucket(ValueView value) {
    if (ended_ == 0) first_ = plan_.granularity ? plan_.granularity->Below(value) : Value(value);
    for (size_t i = 0; i < plan_.counts.size(); ++i) states_.emplace_back(plan_.group.accumulators[i], plan_.counts[i]);
  }

  absl::Status Accumulate(std::string_view document) {
    state_->evaluation.Begin(document);
    int64_t bytes = 0;
    for (size_t i = 0; i < states_.size(); ++i) {
      const Accumulator& accumulator = plan_.group.accumulators[i];
      absl::StatusOr<std::optional<ValueView>> input = std::optional<ValueView>();
      if (accumulator.input) input = accumulator.input->Evaluate(&state_->evaluation);
      if (!input.ok()) return Annotate(input.status(), StrCat("field '", accumulator.field, "'"));
      TERRANE_RETURN_IF_ERROR(states_[i].Add(accumulator, *input, document, state_->collation(), &bytes));
    }
    held_.Add(bytes);
    return absl::OkStatus();
  }

  absl::Status EndBucket(ValueView max) {
    Builder bucket = Builder().Append("_id", Builder().Append("min", first_).Append("max", max));
    for (size_t i = 0; i < states_.size(); ++i) {
      bucket.Append(plan_.group.accumulators[i].field, states_[i].Result(plan_.group.accumulators[i]));
    }
    first_ = Value(max);
    states_.clear();
    held_.Set(0);
    size_ = 0;
    ++ended_;
    const std::string result = bucket.Finish();
    TERRANE_RETURN_IF_ERROR(Annotate(CheckLevels(result), step_.label));
    return next_->Add(result);
  }

  const Step& step_;
  const BucketAutoPlan& plan_;
  RunState* const state_;
  Sorter sorter_;
  int64_t ended_ = 0;  // buckets
  // Of the bucket at hand.
  int64_t size_ = 0;
  Value first_;
  Value last_;
  std::vector<AccumulatorState> states_;
  HeldMemory held_;
};

std::unique_ptr<Stage> BucketAutoPlan::MakeStage(const Step& step, RunState* state, Stage* next) const {
  return std::make_unique<BucketAutoStage>(step, *this, state, next);
}

}  // namespace

ParsedStage ParseBucketAuto(ValueView operand) {
  Options options(operand, {"groupBy", "buckets", "output?", "granularity?"});
  const std::optional<std::string_view> series = options.Text("granularity");
  TERRANE_RETURN_IF_ERROR(options.status());
  auto plan = std::make_shared<BucketAutoPlan>();
  if (series) {
    TERRANE_ASSIGN_OR_RETURN(plan->granularity, Granularity::Named(*series));
  }
  plan->buckets = options.Any("buckets")->ToInt64().value_or(0);
  if (plan->buckets < 1)
    return Mistaken({document::expression::FlawOfNumber(options.Any("buckets")), "buckets"},
                    "buckets must be a whole number of at least 1");
  TERRANE_ASSIGN_OR_RETURN(const Value group, GroupOfBuckets(*options.Any("groupBy"), &options));
  TERRANE_ASSIGN_OR_RETURN(plan->group, ParseGroup(group));
  for (const Accumulator& accumulator : plan->group.accumulators) {
    TERRANE_ASSIGN_OR_RETURN(plan->counts.emplace_back(), ConstantCount(accumulator));
  }
  return plan;
}

}  // namespace terrane::query
