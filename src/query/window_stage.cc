// $setWindowFields: sorts the documents by partition and order, and adds fields that depend on the other documents of
// the partition. One partition at a time is in memory.
#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "document/key_encoding.h"
#include "query/field_path.h"
#include "query/options.h"
#include "query/sorter.h"
#include "query/stage.h"
#include "query/window_column.h"

namespace terrane::query {
namespace {

using document::ValueView;

constexpr size_t kMostWindowFields = 1000;

struct WindowPlan final : StagePlan {
  std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next) const override;

  document::Expression partition;
  document::SortOrder order;
  std::vector<WindowFunction> functions;
};

class WindowStage final : public Stage {
 public:
  WindowStage(const Step& step, const WindowPlan& plan, RunState* state, Stage* next)
      : Stage(next), step_(step), plan_(plan), state_(state), sorter_(state, step.label), held_(state) {}

  absl::Status Add(std::string_view document) override {
    state_->evaluation.Begin(document);
    const absl::StatusOr<std::optional<ValueView>> value = plan_.partition.Evaluate(&state_->evaluation);
    if (!value.ok()) return Annotate(value.status(), StrCat(step_.label, ": partitionBy"));
    const ValueView partition = value->value_or(ValueView());
    if (partition.type() == document::Type::kArray)
      return InvalidArgument(step_.label, ": partitionBy must not give an array");
    return sorter_.Add(state_->collation().EncodeKey(partition) + state_->collation().KeyOf(plan_.order, document),
                       document);
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    if (row_ == rows_.size()) TERRANE_RETURN_IF_ERROR(ReadPartition());
    if (rows_.empty()) return false;
    const absl::StatusOr<std::string> result = WithWindowFields(row_++);
    if (!result.ok()) return Annotate(result.status(), step_.label);
    TERRANE_RETURN_IF_ERROR(state_->CheckMemory(step_.label));
    TERRANE_RETURN_IF_ERROR(next_->Add(*result));
    return true;
  }

  bool wants_more() const override { return true; }

 private:
  absl::Status ReadPartition() {
    if (rows_.empty()) {
      TERRANE_ASSIGN_OR_RETURN(ahead_, sorter_.Next());
    }
    columns_.clear();
    rows_.clear();
    held_.Set(0);
    row_ = 0;
    if (ahead_ == nullptr) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const size_t size, document::KeySize(ahead_->key));
    const std::string partition = ahead_->key.substr(0, size);
    while (ahead_ != nullptr && ahead_->key.starts_with(partition)) {
      held_.Add(static_cast<int64_t>(sizeof(*ahead_) + ahead_->key.size() + ahead_->value.size()));
      rows_.push_back(std::move(*ahead_));
      TERRANE_RETURN_IF_ERROR(state_->CheckMemory(step_.label));
      TERRANE_ASSIGN_OR_RETURN(ahead_, sorter_.Next());
    }
    const std::string_view sort_path =
        plan_.order.parts().empty() ? std::string_view() : plan_.order.parts().front().path;
    for (const WindowFunction& function : plan_.functions) columns_.emplace_back(function, rows_, sort_path, state_);
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> WithWindowFields(size_t row) {
    std::string result = rows_[row].value;
    for (size_t i = 0; i < columns_.size(); ++i) {
      const std::string& path = plan_.functions[i].path;
      const absl::StatusOr<document::Value> value = columns_[i].At(row);
      if (!value.ok()) return Annotate(value.status(), StrCat("field '", path, "'"));
      result = WithField(result, path, value->view());
      if (result.size() > document::kMaxResultBytes)
        return InvalidArgument("would make a document larger than ", document::kMaxResultBytes >> 20, " MiB");
    }
    TERRANE_RETURN_IF_ERROR(CheckLevels(result));
    return result;
  }

  const Step& step_;
  const WindowPlan& plan_;
  RunState* const state_;
  Sorter sorter_;
  Sorter::Entry* ahead_ = nullptr;  // the first document of the next partition
  std::vector<Sorter::Entry> rows_;
  HeldMemory held_;
  std::deque<WindowColumn> columns_;
  size_t row_ = 0;  // the next one to pass on
};

std::unique_ptr<Stage> WindowPlan::MakeStage(const Step& step, RunState* state, Stage* next) const {
  return std::make_unique<WindowStage>(step, *this, state, next);
}

}  // namespace

ParsedStage ParseSetWindowFields(ValueView operand) {
  Options options(operand, {"partitionBy?", "sortBy?", "output"});
  const std::optional<std::string_view> sort = options.Object("sortBy");
  const std::optional<std::string_view> output = options.Object("output");
  TERRANE_RETURN_IF_ERROR(options.status());
  auto plan = std::make_shared<WindowPlan>();
  TERRANE_ASSIGN_OR_RETURN(plan->partition,
                           document::Expression::Parse(options.Any("partitionBy").value_or(ValueView())));
  if (sort) {
    TERRANE_ASSIGN_OR_RETURN(plan->order, document::SortOrder::Parse(*sort));
  }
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
  }
  return plan;
}

}  // namespace terrane::query
