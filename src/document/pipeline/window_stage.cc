// $setWindowFields: adds fields that depend on the other documents of a partition.
//
// The documents come by partition and in their order, from a $sort before this stage. If no sort order can express
// partitionBy, the stage sorts them itself. A document waits here only until the rows of its windows have arrived.
#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/key_encoding.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/options.h"
#include "document/pipeline/row_log.h"
#include "document/pipeline/sorter.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/window_column.h"
#include "document/pipeline/window_rows.h"
#include "document/projection/shared_document.h"

namespace terrane::query {
namespace {

using document::FieldSet;
using document::SortOrder;
using document::ValueView;

constexpr size_t kMostWindowFields = 1000;

struct WindowPlan final : StagePlan {
  std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next) const override;

  FieldSet Needs(FieldSet later) const override {
    for (const WindowFunction& function : functions) {
      if (function.input) later.Add(*function.input);
      if (function.accumulator.order) later.Add(*function.accumulator.order);
    }
    return later.Add(partition).Add(order);
  }

  document::Expression partition;
  SortOrder order;
  bool sorts_itself = false;
  std::vector<WindowFunction> functions;
  FieldSet written;
};

class WindowStage final : public Stage {
 public:
  WindowStage(const Step& step, const WindowPlan& plan, RunState* state, Stage* next)
      : Stage(next),
        step_(step),
        plan_(plan),
        state_(state),
        sorter_(state, step.label),
        documents_(state),
        rows_(plan.functions, plan.order, state),
        shared_(plan.functions.size() > 1 ? plan.written : FieldSet::All(), FieldSet::All()) {
    for (const WindowFunction& function : plan.functions)
      columns_.emplace_back(function, columns_.size(), &rows_, state);
  }

  absl::Status Add(std::string_view document) override {
    state_->evaluation.Begin(document);
    const absl::StatusOr<std::optional<ValueView>> value = plan_.partition.Evaluate(&state_->evaluation);
    if (!value.ok()) return Annotate(value.status(), StrCat(step_.label, ": partitionBy"));
    const ValueView partition = value->value_or(ValueView());
    if (partition.type() == document::Type::kArray)
      return InvalidArgument(step_.label, ": partitionBy must not give an array");
    const std::string key = state_->collation().EncodeKey(partition);
    return plan_.sorts_itself ? sorter_.Add(key + state_->collation().KeyOf(plan_.order, document), document)
                              : Take(key, document);
  }

  absl::StatusOr<bool> Resume() override {
    if (row_ == documents_.end() || !next_->wants_more()) return false;
    if (partitions_.front().end == row_) partitions_.pop_front();
    if (partitions_.front().begin == row_ && begun_ != row_) {
      begun_ = row_;
      for (WindowColumn& column : columns_) column.BeginPartition(row_);
    }
    for (; prepared_ < columns_.size(); ++prepared_) {
      const absl::StatusOr<bool> is_ready = columns_[prepared_].Prepare(row_, partitions_.front());
      if (!is_ready.ok()) return InField(prepared_, is_ready.status());
      if (!*is_ready) return false;
    }
    prepared_ = 0;
    TERRANE_RETURN_IF_ERROR(PassOn());
    size_t needed = row_ + 1;
    for (const WindowColumn& column : columns_) needed = std::min(needed, column.FirstNeeded(row_));
    rows_.DropBefore(needed);
    documents_.DropBefore(++row_);
    return true;
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    TERRANE_ASSIGN_OR_RETURN(const Sorter::Entry* const entry, sorter_.Next());
    if (entry == nullptr) {
      if (!partitions_.empty()) partitions_.back().is_complete = true;
      return Resume();
    }
    TERRANE_ASSIGN_OR_RETURN(const size_t size, document::KeySize(entry->key));
    TERRANE_RETURN_IF_ERROR(Take(std::string_view(entry->key).substr(0, size), entry->value));
    return true;
  }

 private:
  // `key` is that of the document's partition.
  absl::Status Take(std::string_view key, std::string_view document) {
    if (key != partition_key_) {
      partition_key_ = key;
      if (!partitions_.empty()) partitions_.back().is_complete = true;
      partitions_.push_back({.begin = documents_.end(), .end = documents_.end()});
    }
    ++partitions_.back().end;
    TERRANE_RETURN_IF_ERROR(Annotate(rows_.Append(document), step_.label));
    TERRANE_RETURN_IF_ERROR(Annotate(documents_.Append(document), step_.label));
    return state_->CheckMemory(step_.label);
  }

  absl::Status InField(size_t column, const absl::Status& status) const {
    return Annotate(status, StrCat(step_.label, ": field '", plan_.functions[column].path, "'"));
  }

  absl::Status PassOn() {
    const absl::StatusOr<std::string_view> document = documents_.Get(row_);
    if (!document.ok()) return Annotate(document.status(), step_.label);
    std::string_view changed = shared_.Split(*document);
    for (size_t i = 0; i < columns_.size(); ++i) {
      const absl::StatusOr<document::Value> value = columns_[i].At(row_, partitions_.front());
      if (!value.ok()) return InField(i, value.status());
      spare_.clear();
      AppendWithField(changed, plan_.functions[i].path, value->view(), &spare_);
      changed_.swap(spare_);
      changed = changed_;
      if (changed.size() > kMostBytesBetweenStages)
        return InvalidArgument(step_.label, ": would make a document larger than ", kMostBytesBetweenStages >> 20,
                               " MiB");
    }
    TERRANE_RETURN_IF_ERROR(Annotate(CheckLevels(changed), step_.label));
    TERRANE_RETURN_IF_ERROR(state_->CheckMemory(step_.label));
    TERRANE_RETURN_IF_ERROR(next_->Add(shared_.Join(changed)));
    shared_.Release();
    document::ReleaseIfLarge(&changed_);
    document::ReleaseIfLarge(&spare_);
    return absl::OkStatus();
  }

  const Step& step_;
  const WindowPlan& plan_;
  RunState* const state_;
  Sorter sorter_;
  RowLog documents_;
  WindowRows rows_;
  std::deque<WindowColumn> columns_;
  std::deque<Partition> partitions_;  // from that of the last document that was passed on
  std::string partition_key_;         // of the last of them
  size_t row_ = 0;                    // the next one to pass on
  size_t prepared_ = 0;               // so many columns are ready for it
  std::optional<size_t> begun_;       // the first row of the columns' partition
  document::SharedDocument shared_;
  std::string changed_;
  std::string spare_;
};

std::unique_ptr<Stage> WindowPlan::MakeStage(const Step& step, RunState* state, Stage* next) const {
  return std::make_unique<WindowStage>(step, *this, state, next);
}

// The order in which the stage needs its documents. nullopt: a $sort cannot give it. Where a path leads through an array,
// sorting by it differs from partitionBy, but that is an error anyway.
std::optional<SortOrder> OrderOfPartitions(ValueView partition_by, const WindowPlan& plan) {
  if (plan.partition.is_constant()) return plan.order;
  if (partition_by.type() != document::Type::kString || partition_by.AsString().starts_with("$$")) return std::nullopt;
  std::vector<SortOrder::Part> parts = {{.path = std::string(partition_by.AsString().substr(1))}};
  for (const SortOrder::Part& part : plan.order.parts()) {
    if (part.path != parts.front().path) parts.push_back(part);
  }
  SortOrder order(std::move(parts));
  return SortOrder::Parse(order.ToBson()).ok() ? std::optional(std::move(order)) : std::nullopt;
}

}  // namespace

ParsedStage ParseSetWindowFields(ValueView operand) {
  Options options(operand, {"partitionBy?", "sortBy?", "output"});
  const std::optional<std::string_view> sort = options.Object("sortBy");
  const std::optional<std::string_view> output = options.Object("output");
  TERRANE_RETURN_IF_ERROR(options.status());
  auto plan = std::make_shared<WindowPlan>();
  const ValueView partition_by = options.Any("partitionBy").value_or(ValueView());
  TERRANE_ASSIGN_OR_RETURN(plan->partition, document::Expression::Parse(partition_by));
  if (sort) {
    TERRANE_ASSIGN_OR_RETURN(plan->order,
                             document::SortOrder::Parse(*sort, document::SortOrder::Repeated::kLastDirection));
  }
  const std::optional<SortOrder> input_order = OrderOfPartitions(partition_by, *plan);
  plan->sorts_itself = !input_order;
  plan->input_order = input_order.value_or(SortOrder());
  for (const document::Field& field : document::Fields(*output)) {
    if (plan->functions.size() == kMostWindowFields)
      return InvalidArgument("output has more than ", kMostWindowFields, " fields");
    TERRANE_RETURN_IF_ERROR(CheckPath("field", field.name));
    const auto overlaps = [&](const WindowFunction& other) { return PathsOverlap(other.path, field.name); };
    if (std::ranges::any_of(plan->functions, overlaps))
      return InvalidArgument("field '", field.name, "' overlaps with another one");
    absl::StatusOr<WindowFunction> function = WindowFunction::Parse(field.name, field.value, plan->order);
    if (!function.ok()) return Annotate(function.status(), StrCat("field '", field.name, "'"));
    plan->functions.push_back(*std::move(function));
    plan->written.AddPath(field.name);
  }
  return plan;
}

}  // namespace terrane::query
