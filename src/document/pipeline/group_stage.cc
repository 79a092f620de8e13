// $group: a hash table from `_id` to what the accumulators have gathered. Groups keep the order in which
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

#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/pipeline/accumulator_state.h"
#include "document/pipeline/distinct_values.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/sorter.h"
#include "document/pipeline/stage.h"
#include "document/projection/shared_document.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;

int64_t BytesOfStates(const Group& group) {
  int64_t bytes = 0;
  for (const Accumulator& accumulator : group.accumulators) bytes += AccumulatorState(accumulator, 1).empty_bytes();
  return bytes;
}

class GroupStage : public Stage {
 public:
  GroupStage(const Step& step, RunState* state, Stage* next)
      : Stage(next),
        step_(step),
        group_(*step.As<Group>()),
        state_(state),
        id_evaluation_(state->evaluation.now_ms()),
        bytes_of_states_(BytesOfStates(group_)),
        ids_memory_(state),
        states_memory_(state),
        spilled_(state, step.label) {}

  absl::Status Add(std::string_view document) override {
    const int64_t before = held();
    const absl::Status status = step_.mode == Step::Mode::kMerge ? MergePartial(document) : AddDocument(document);
    if (!status.ok()) return Annotate(status, step_.label);
    if (held() <= before) return absl::OkStatus();
    // Sorting groups costs much more than keeping them, so they may take half as much again as other stages.
    if (state_->ShouldSpill(held() / 3 * 2)) TERRANE_RETURN_IF_ERROR(Spill());
    return state_->CheckMemory(step_.label);
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    if (spilled_.size() > 0) TERRANE_RETURN_IF_ERROR(LoadSpilledGroup());
    if (ids_.size() == 0) return false;
    const ValueView id = ids_.Read(&first_id_);
    if (step_.mode == Step::Mode::kPartial) {
      WritePartial(id);
    } else {
      WriteResult(id);
      TERRANE_RETURN_IF_ERROR(Annotate(CheckLevels(result_), step_.label));
    }
    DropFirstGroup();
    TERRANE_RETURN_IF_ERROR(next_->Add(result_));
    document::ReleaseIfLarge(&result_);
    return true;
  }

  bool wants_more() const override { return true; }

 private:
  using States = std::deque<AccumulatorState>::iterator;

  int64_t held() const { return ids_memory_.bytes() + states_memory_.bytes(); }

  // Call it after the id is read.
  void DropFirstGroup() {
    for (size_t i = 0; i < group_.accumulators.size(); ++i) states_.pop_front();
    states_memory_.Add(-states_memory_.bytes() / static_cast<int64_t>(ids_.size() - dropped_));
    if (++dropped_ < ids_.size()) return;
    ids_.Clear();
    ids_memory_.Set(0);
    first_id_ = dropped_ = 0;
  }

  absl::Status Spill() {
    while (ids_.size() > 0) {
      const ValueView id = ids_.Read(&first_id_);
      const std::string key = state_->collation().EncodeKey(id);
      WritePartial(id);
      DropFirstGroup();
      TERRANE_RETURN_IF_ERROR(spilled_.Add(key, result_));
    }
    document::ReleaseIfLarge(&result_);
    return spilled_.Spill();
  }

  // Makes the next group of the sorter the only one in memory.
  absl::Status LoadSpilledGroup() {
    if (!std::exchange(is_loading_, true)) {
      TERRANE_RETURN_IF_ERROR(Spill());
      TERRANE_ASSIGN_OR_RETURN(next_spilled_, spilled_.Next());
    }
    if (next_spilled_ != nullptr) loaded_key_ = next_spilled_->key;
    while (next_spilled_ != nullptr && next_spilled_->key == loaded_key_) {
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
    TERRANE_ASSIGN_OR_RETURN(States state, FindOrAdd(id->value_or(ValueView())));
    int64_t bytes = 0;
    std::optional<ValueView> value;
    for (const Accumulator& accumulator : group_.accumulators) {
      if (accumulator.input && !accumulator.repeats_input) {
        absl::StatusOr<std::optional<ValueView>> input = accumulator.input->Evaluate(&evaluation);
        if (!input.ok()) return Annotate(input.status(), StrCat("field '", accumulator.field, "'"));
        value = *input;
      }
      TERRANE_RETURN_IF_ERROR((state++)->Add(accumulator, value, document, state_->collation(), &bytes));
      if (bytes > state_->max_memory_bytes) {  // temporary files cannot divide a group
        return MakeStatus(absl::StatusCode::kResourceExhausted, "the pipeline needs more memory than its limit of ",
                          state_->max_memory_bytes, " bytes for one group");
      }
    }
    states_memory_.Add(bytes);
    return absl::OkStatus();
  }

  absl::Status MergePartial(std::string_view document) {
    const std::optional<ValueView> id = document::FindDirect(document, "g");
    const std::optional<ValueView> partials = document::FindDirect(document, "a");
    if (!id || !partials || partials->type() != Type::kArray) return DataLoss("a partial result is damaged");
    TERRANE_ASSIGN_OR_RETURN(States state, FindOrAdd(*id));
    int64_t bytes = 0;
    size_t i = 0;
    for (const Field& partial : Fields(partials->AsDocument())) {
      if (i == group_.accumulators.size()) return DataLoss("a partial result is of another pipeline");
      TERRANE_RETURN_IF_ERROR((state++)->Merge(group_.accumulators[i], partial.value, state_->collation(), &bytes));
      ++i;
    }
    if (i != group_.accumulators.size()) return DataLoss("a partial result is of another pipeline");
    states_memory_.Add(bytes);
    return absl::OkStatus();
  }

  // Returns the first state of the group.
  absl::StatusOr<States> FindOrAdd(ValueView id) {
    const size_t groups = ids_.size();
    const size_t number = ids_.Add(id, state_->collation());
    const size_t count = group_.accumulators.size();
    if (number == groups) {
      for (const Accumulator& accumulator : group_.accumulators) {
        TERRANE_ASSIGN_OR_RETURN(const int64_t n, CountFor(accumulator, id));
        states_.emplace_back(accumulator, n);
      }
      ids_memory_.Set(ids_.bytes());
      states_memory_.Add(bytes_of_states_);
    }
    return states_.begin() + static_cast<ptrdiff_t>(number * count);
  }

  // The value of `n` for a group. As in MongoDB it may depend on the fields of `_id`, but not on those of a document.
  absl::StatusOr<int64_t> CountFor(const Accumulator& accumulator, ValueView id) {
    if (!accumulator.n) return 1;
    static const std::string no_fields = document::Builder().Finish();
    id_evaluation_.Begin(id.type() == Type::kDocument ? id.AsDocument() : no_fields);
    absl::StatusOr<std::optional<ValueView>> n = accumulator.n->Evaluate(&id_evaluation_);
    absl::StatusOr<int64_t> count = n.ok() ? CheckAccumulatorCount(accumulator.name, *n) : n.status();
    if (count.ok()) return count;
    const char* const note = accumulator.n->is_constant() ? "" : " (its n sees only the fields of the group's _id)";
    return Annotate(count.status(), StrCat("field '", accumulator.field, "'", note));
  }

  void WriteField(std::string_view name, ValueView value) {
    document::AppendElementHead(static_cast<uint8_t>(value.type()), name, &result_);
    result_.append(value.bytes());
  }

  // Both set result_ for the first group.
  void WritePartial(ValueView id) {
    result_.clear();
    document::OpenDocument(&result_);
    WriteField("g", id);
    WriteField("a", {Type::kArray, ""});
    const size_t partials = document::OpenDocument(&result_);
    for (size_t i = 0; i < group_.accumulators.size(); ++i) {
      const size_t head = result_.size();
      document::AppendArrayHead(0, i, &result_);
      const Type type = states_[i].AppendPartial(&result_);
      result_[head] = static_cast<char>(type);
    }
    document::CloseDocument(partials, &result_);
    document::CloseDocument(0, &result_);
  }

  void WriteResult(ValueView id) {
    result_.clear();
    document::OpenDocument(&result_);
    WriteField("_id", id);
    for (size_t i = 0; i < group_.accumulators.size(); ++i)
      WriteField(group_.accumulators[i].field, states_[i].Result(group_.accumulators[i]));
    document::CloseDocument(0, &result_);
  }

  const Step& step_;
  const Group& group_;
  RunState* const state_;
  document::Evaluation id_evaluation_;
  const int64_t bytes_of_states_;  // of a new group
  DistinctValues ids_;
  std::deque<AccumulatorState> states_;  // for each group, one for each accumulator
  // Groups leave in their order, and no new one comes until all have left.
  size_t dropped_ = 0;
  size_t first_id_ = 0;  // its offset
  HeldMemory ids_memory_;
  HeldMemory states_memory_;
  std::string result_;
  Sorter spilled_;
  bool is_loading_ = false;
  std::string loaded_key_;
  const Sorter::Entry* next_spilled_ = nullptr;
};

}  // namespace

std::unique_ptr<Stage> MakeGroupStage(const Step& step, RunState* state, Stage* next) {
  return std::make_unique<GroupStage>(step, state, next);
}

}  // namespace terrane::query
