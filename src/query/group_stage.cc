// $group: a hash table from the encoded `_id` to what the accumulators have gathered. Groups keep the order in which
// they began.
//
// Partial results are documents {g: `_id`, a: [a partial result for each accumulator]}.
//
// If the table takes too much memory and the run has temporary files, its groups go to a sorter as partial results. At the
// end, those with the same key are merged, and the groups come in the order of their keys.
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/status.h"
#include "document/builder.h"
#include "document/validate.h"
#include "query/accumulator_state.h"
#include "query/recent_groups.h"
#include "query/sorter.h"
#include "query/stage.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

struct GatheredGroup {
  Value id;
  std::vector<AccumulatorState> states;  // one for each accumulator
};

// About what a group needs beyond its key, its id and its states.
constexpr int64_t kGroupOverhead = sizeof(GatheredGroup) + 64;

class GroupStage : public Stage {
 public:
  GroupStage(const Step& step, RunState* state, Stage* next)
      : Stage(next),
        step_(step),
        group_(*step.As<Group>()),
        state_(state),
        id_evaluation_(state->evaluation.now_ms()),
        held_(state),
        spilled_(state, step.label) {}

  absl::Status Add(std::string_view document) override {
    const int64_t before = held_.bytes();
    TERRANE_RETURN_IF_ERROR(
        Annotate(step_.mode == Step::Mode::kMerge ? MergePartial(document) : AddDocument(document), step_.label));
    if (held_.bytes() <= before) return absl::OkStatus();
    if (state_->ShouldSpill(held_.bytes())) TERRANE_RETURN_IF_ERROR(Spill());
    return state_->CheckMemory(step_.label);
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    if (spilled_.size() > 0) TERRANE_RETURN_IF_ERROR(LoadSpilledGroup());
    index_.clear();
    if (groups_.empty()) return false;
    const std::string result = ResultOf(groups_.front());
    // Arrays of documents can become too large, or nested too deeply for the stages that follow.
    if (step_.mode != Step::Mode::kPartial) {
      TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStructure(result), step_.label));
    }
    TERRANE_RETURN_IF_ERROR(next_->Add(result));
    held_.Add(-held_.bytes() / static_cast<int64_t>(groups_.size()));
    groups_.pop_front();
    return true;
  }

  bool wants_more() const override { return true; }

 private:
  absl::Status Spill() {
    index_.clear();
    recent_ = RecentGroups();
    for (; !groups_.empty(); groups_.pop_front()) {
      held_.Add(-held_.bytes() / static_cast<int64_t>(groups_.size()));
      TERRANE_RETURN_IF_ERROR(
          spilled_.Add(state_->collation().EncodeKey(groups_.front().id), PartialOf(groups_.front())));
    }
    return spilled_.Spill();
  }

  // Makes the next group of the sorter the only one in memory.
  absl::Status LoadSpilledGroup() {
    if (!std::exchange(is_loading_, true)) {
      TERRANE_RETURN_IF_ERROR(Spill());
      TERRANE_ASSIGN_OR_RETURN(next_spilled_, spilled_.Next());
    }
    while (next_spilled_ != nullptr && (groups_.empty() || next_spilled_->key == key_)) {
      TERRANE_RETURN_IF_ERROR(Annotate(MergePartial(next_spilled_->value), step_.label));
      TERRANE_RETURN_IF_ERROR(state_->CheckMemory(step_.label));
      TERRANE_ASSIGN_OR_RETURN(next_spilled_, spilled_.Next());
    }
    return absl::OkStatus();
  }

  absl::Status AddDocument(std::string_view document) {
    document::Evaluation& evaluation = state_->evaluation;
    evaluation.Begin(document);
    absl::StatusOr<std::optional<ValueView>> id = group_.id.Evaluate(&evaluation);
    if (!id.ok()) return Annotate(id.status(), "field '_id'");
    const ValueView group = id->value_or(ValueView());
    AccumulatorState* states = recent_.Find(group);
    if (states == nullptr) {
      TERRANE_ASSIGN_OR_RETURN(states, FindOrAdd(group));
      recent_.Remember(group, states, groups_.size());
    }
    // With many groups the states are rarely in the processor's cache. They come while the inputs are evaluated.
    constexpr size_t kCacheLine = 64;
    for (size_t i = 0; i < group_.accumulators.size() * sizeof(AccumulatorState); i += kCacheLine) {
      __builtin_prefetch(reinterpret_cast<const char*>(states) + i, 1);
    }
    int64_t bytes = 0;
    std::optional<ValueView> value;
    for (size_t i = 0; i < group_.accumulators.size(); ++i) {
      const Accumulator& accumulator = group_.accumulators[i];
      if (accumulator.input && !accumulator.repeats_input) {
        absl::StatusOr<std::optional<ValueView>> input = accumulator.input->Evaluate(&evaluation);
        if (!input.ok()) return Annotate(input.status(), StrCat("field '", accumulator.field, "'"));
        value = *input;
      }
      TERRANE_RETURN_IF_ERROR(states[i].Add(accumulator, value, document, state_->collation(), &bytes));
      if (bytes > state_->max_memory_bytes) {  // temporary files cannot divide a group
        return MakeStatus(absl::StatusCode::kResourceExhausted, "the pipeline needs more memory than its limit of ",
                          state_->max_memory_bytes, " bytes for one group");
      }
    }
    held_.Add(bytes);
    return absl::OkStatus();
  }

  absl::Status MergePartial(std::string_view document) {
    const std::optional<ValueView> id = document::FindDirect(document, "g");
    const std::optional<ValueView> partials = document::FindDirect(document, "a");
    if (!id || !partials || partials->type() != Type::kArray) return DataLoss("a partial result is damaged");
    TERRANE_ASSIGN_OR_RETURN(AccumulatorState* const states, FindOrAdd(*id));
    int64_t bytes = 0;
    size_t i = 0;
    for (const Field& partial : Fields(partials->AsDocument())) {
      if (i == group_.accumulators.size()) return DataLoss("a partial result is of another pipeline");
      TERRANE_RETURN_IF_ERROR(states[i].Merge(group_.accumulators[i], partial.value, state_->collation(), &bytes));
      ++i;
    }
    if (i != group_.accumulators.size()) return DataLoss("a partial result is of another pipeline");
    held_.Add(bytes);
    return absl::OkStatus();
  }

  // Returns the states of the group.
  absl::StatusOr<AccumulatorState*> FindOrAdd(ValueView id) {
    key_.clear();
    state_->collation().AppendKey(id, &key_);
    if (const auto found = index_.find(key_); found != index_.end()) return found->second;
    GatheredGroup group{.id = Value(id), .states = {}};
    group.states.reserve(group_.accumulators.size());
    for (const Accumulator& accumulator : group_.accumulators) {
      TERRANE_ASSIGN_OR_RETURN(const int64_t n, CountFor(accumulator, id));
      group.states.emplace_back(accumulator, n);
    }
    held_.Add(kGroupOverhead +
              static_cast<int64_t>(key_.size() + id.bytes().size() + group.states.size() * sizeof(AccumulatorState)));
    return index_.emplace(key_, groups_.emplace_back(std::move(group)).states.data()).first->second;
  }

  // The value of `n` for a group. As in MongoDB it may depend on the fields of `_id`, but not on those of a document.
  absl::StatusOr<int64_t> CountFor(const Accumulator& accumulator, ValueView id) {
    if (!accumulator.n) return 1;
    static const std::string no_fields = document::Builder().Finish();
    id_evaluation_.Begin(id.type() == Type::kDocument ? id.AsDocument() : no_fields);
    absl::StatusOr<std::optional<ValueView>> n = accumulator.n->Evaluate(&id_evaluation_);
    absl::StatusOr<int64_t> count = n.ok() ? CheckAccumulatorCount(accumulator.name, *n) : n.status();
    if (!count.ok()) return Annotate(count.status(), StrCat("field '", accumulator.field, "'"));
    return count;
  }

  static std::string PartialOf(const GatheredGroup& group) {
    document::ArrayBuilder partials;
    for (const AccumulatorState& state : group.states) partials.Add(state.Partial());
    return document::Builder().Append("g", group.id).Append("a", partials).Finish();
  }

  std::string ResultOf(const GatheredGroup& group) const {
    if (step_.mode == Step::Mode::kPartial) return PartialOf(group);
    document::Builder out;
    out.Append("_id", group.id);
    for (size_t i = 0; i < group.states.size(); ++i) {
      out.Append(group_.accumulators[i].field, group.states[i].Result(group_.accumulators[i]));
    }
    return out.Finish();
  }

  const Step& step_;
  const Group& group_;
  RunState* const state_;
  document::Evaluation id_evaluation_;
  std::string key_;  // of the document at hand
  std::deque<GatheredGroup> groups_;
  absl::flat_hash_map<std::string, AccumulatorState*> index_;  // until Next
  RecentGroups recent_;                                        // the same
  HeldMemory held_;
  Sorter spilled_;
  bool is_loading_ = false;
  const Sorter::Entry* next_spilled_ = nullptr;
};

}  // namespace

std::unique_ptr<Stage> MakeGroupStage(const Step& step, RunState* state, Stage* next) {
  return std::make_unique<GroupStage>(step, state, next);
}

}  // namespace terrane::query
