// $densify: sorts the documents by partition and by a field, and adds a document for each step that none has.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/offset.h"
#include "document/pipeline/options.h"
#include "document/pipeline/sorter.h"
#include "document/pipeline/stage.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::FindField;
using document::Type;
using document::Value;
using document::ValueView;

constexpr int64_t kMostAddedDocuments = 500'000;
constexpr size_t kMostPartitionFields = 32;

struct DensifyPlan final : StagePlan {
  enum class Bounds { kFull, kPartition, kGiven };
  std::unique_ptr<Stage> MakeStage(const Step& step, RunState* state, Stage* next) const override;
  document::FieldSet Needs(document::FieldSet later) const override {
    for (const std::string& one : partition_paths) later.AddPath(one);
    return later.AddPath(path);
  }

  std::string path;
  std::vector<std::string> partition_paths;
  Offset offset;
  bool of_dates = false;
  Bounds bounds = Bounds::kFull;
  // For kGiven. `high` is outside.
  Value low;
  Value high;
};

class DensifyStage final : public Stage {
 public:
  DensifyStage(const Step& step, const DensifyPlan& plan, RunState* state, Stage* next)
      : Stage(next), step_(step), plan_(plan), state_(state), sorter_(state, step.label) {}

  absl::Status Add(std::string_view document) override {
    const std::optional<ValueView> position = FindField(document, plan_.path);
    if (!position || position->type() == Type::kNull) return next_->Add(document);
    if (const absl::Status wrong = CheckPosition(plan_.path, position, plan_.of_dates); !wrong.ok())
      return Annotate(wrong, step_.label);
    if (!least_ || Compare(*position, *least_) < 0) least_ = Value(*position);
    if (!greatest_ || Compare(*position, *greatest_) > 0) greatest_ = Value(*position);
    std::string key = PartitionKey(document);
    document::AppendKey(*position, &key);
    return sorter_.Add(key, document);
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    if (!std::exchange(has_begun_, true)) {
      TERRANE_ASSIGN_OR_RETURN(entry_, sorter_.Next());
      const bool fills_anyway = plan_.bounds == DensifyPlan::Bounds::kGiven && plan_.partition_paths.empty();
      if (entry_ != nullptr || fills_anyway) BeginPartition();
    }
    if (entry_ != nullptr && entry_->key.starts_with(partition_)) {
      TERRANE_RETURN_IF_ERROR(ContinuePartition());
    } else if (plan_.bounds != DensifyPlan::Bounds::kPartition && IsInBounds()) {
      TERRANE_RETURN_IF_ERROR(AddDocument());
    } else if (entry_ != nullptr) {
      BeginPartition();
    } else {
      return false;
    }
    return true;
  }

 private:
  std::string PartitionKey(std::string_view document) const {
    std::string key;
    for (const std::string& path : plan_.partition_paths) {
      state_->collation().AppendKey(FindField(document, path).value_or(ValueView(Type::kUndefined, "")), &key);
    }
    return key;
  }

  void BeginPartition() {
    fields_ = document::Builder().Finish();
    for (const std::string& path : plan_.partition_paths) {
      if (const auto value = FindField(entry_->value, path)) fields_ = WithField(fields_, path, value);
    }
    if (!plan_.partition_paths.empty()) partition_ = PartitionKey(entry_->value);
    position_ = plan_.bounds == DensifyPlan::Bounds::kGiven  ? plan_.low
                : plan_.bounds == DensifyPlan::Bounds::kFull ? *least_
                                                             : Value(*FindField(entry_->value, plan_.path));
  }

  bool IsInBounds() const {
    if (!position_) return false;
    return plan_.bounds == DensifyPlan::Bounds::kGiven ? Compare(*position_, plan_.high) < 0
                                                       : Compare(*position_, *greatest_) <= 0;
  }

  absl::Status ContinuePartition() {
    const int order = Compare(*position_, *FindField(entry_->value, plan_.path));
    if (order < 0 && IsInBounds()) return AddDocument();
    if (order == 0 && IsInBounds()) TERRANE_RETURN_IF_ERROR(TakeStep());
    TERRANE_RETURN_IF_ERROR(next_->Add(entry_->value));
    TERRANE_ASSIGN_OR_RETURN(entry_, sorter_.Next());
    return absl::OkStatus();
  }

  absl::Status AddDocument() {
    if (++added_ > kMostAddedDocuments) {
      return InvalidArgument(step_.label, ": would add more than ", kMostAddedDocuments,
                             " documents; choose a larger step or narrower bounds");
    }
    TERRANE_RETURN_IF_ERROR(next_->Add(WithField(fields_, plan_.path, position_->view())));
    return TakeStep();
  }

  absl::Status TakeStep() {
    absl::StatusOr<Value> next = plan_.offset.AddTo(*position_, &state_->evaluation);
    if (!next.ok()) return Annotate(next.status(), step_.label);
    position_ = *std::move(next);
    return absl::OkStatus();
  }

  const Step& step_;
  const DensifyPlan& plan_;
  RunState* const state_;
  Sorter sorter_;
  std::optional<Value> least_;
  std::optional<Value> greatest_;
  bool has_begun_ = false;
  const Sorter::Entry* entry_ = nullptr;  // the next document to pass on
  int64_t added_ = 0;
  // Of the partition at hand: its key, its fields as a document, and the next step that needs a document.
  std::string partition_;
  std::string fields_;
  std::optional<Value> position_;
};

std::unique_ptr<Stage> DensifyPlan::MakeStage(const Step& step, RunState* state, Stage* next) const {
  return std::make_unique<DensifyStage>(step, *this, state, next);
}

absl::Status ParseDensifyBounds(ValueView bounds, DensifyPlan* plan) {
  if (Equal(bounds, Value::String("full"))) return absl::OkStatus();
  if (Equal(bounds, Value::String("partition"))) {
    plan->bounds = DensifyPlan::Bounds::kPartition;
    return plan->partition_paths.empty() ? InvalidArgument("bounds can be \"partition\" only with partitionByFields")
                                         : absl::OkStatus();
  }
  const std::string_view array = bounds.type() == Type::kArray ? bounds.AsDocument() : "";
  const std::optional<ValueView> low = document::FindDirect(array, "0");
  const std::optional<ValueView> high = document::FindDirect(array, "1");
  if (!high || document::FindDirect(array, "2"))
    return InvalidArgument("bounds must be \"full\", \"partition\" or an array of two values");
  TERRANE_RETURN_IF_ERROR(CheckPosition("a bound", low, plan->of_dates));
  TERRANE_RETURN_IF_ERROR(CheckPosition("a bound", high, plan->of_dates));
  plan->bounds = DensifyPlan::Bounds::kGiven;
  plan->low = Value(*low);
  plan->high = Value(*high);
  return Compare(*low, *high) <= 0 ? absl::OkStatus() : InvalidArgument("bounds must ascend");
}

absl::Status ParseDensifyRange(ValueView range, DensifyPlan* plan) {
  Options options(range, {"step", "unit?", "bounds"});
  const std::optional<std::string_view> unit = options.Text("unit");
  TERRANE_RETURN_IF_ERROR(options.status());
  plan->of_dates = unit.has_value();
  TERRANE_ASSIGN_OR_RETURN(plan->offset, Offset::Parse("step", *options.Any("step"), unit));
  if (Compare(*options.Any("step"), Value::Int32(0)) <= 0) return InvalidArgument("step must be greater than 0");
  return ParseDensifyBounds(*options.Any("bounds"), plan);
}

}  // namespace

ParsedStage ParseDensify(ValueView operand) {
  Options options(operand, {"field", "partitionByFields?", "range"});
  auto plan = std::make_shared<DensifyPlan>();
  plan->path = options.Path("field").value_or("");
  const std::string_view partition = options.Array("partitionByFields").value_or("");
  TERRANE_RETURN_IF_ERROR(options.status());
  for (const Field& element : Fields(partition)) {
    if (element.value.type() != Type::kString || plan->partition_paths.size() == kMostPartitionFields)
      return InvalidArgument("partitionByFields must be an array of at most ", kMostPartitionFields, " paths");
    const std::string& path = plan->partition_paths.emplace_back(element.value.AsString());
    TERRANE_RETURN_IF_ERROR(CheckPath("partitionByFields", path));
    if (PathsOverlap(path, plan->path)) return InvalidArgument("partitionByFields '", path, "' overlaps with field");
  }
  TERRANE_RETURN_IF_ERROR(Annotate(ParseDensifyRange(*options.Any("range"), plan.get()), "range"));
  return plan;
}

}  // namespace terrane::query
