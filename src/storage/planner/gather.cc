// The operators that read all entries in their bounds before they give a row.
#include <algorithm>

#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "storage/planner/key_set.h"
#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

bool IsAfter(const PlaceView& place, const Place* after) {
  return after == nullptr || Compare(place, after->view(), false) > 0;
}

// Whole documents would not fit into memory.
std::string_view CoveredOf(const Scan& scan, const Row& row) {
  return scan.index != nullptr ? row.document : std::string_view();
}

// The scans of a branch take turns. The first one that ends has served it.
class GatherKeys final : public Operator {
 public:
  GatherKeys(Context* context, const Plan* plan) : context_(*context), plan_(*plan), after_(context->after_key()) {
    row_.fetcher = &context->fetcher;
  }

  Step Next() override {
    if (branch_ < plan_.branches.size()) return Collect();
    if (keys_.Take(&row_)) {
      if (row_.document.empty()) --context_.gathered;
      ++returned_;
      return Step::kRow;
    }
    if (!keys_.ceiling()) return Step::kEnd;
    given_ = keys_.ceiling().value_or(Place());
    after_ = &given_;
    keys_ = KeySet();
    branch_ = 0;
    return Step::kBusy;
  }

  void Foresee(size_t most, const Foreseen& add) override {
    if (branch_ == plan_.branches.size()) keys_.Peek(most, add);
  }

  void Explain(v1::PlanStage* stage) const override {
    stage->set_name("OR");
    stage->set_returned(returned_);
    for (const auto& input : ended_) input->Explain(stage->add_inputs());
    for (const Rival& rival : rivals_) rival.input->Explain(stage->add_inputs());
    for (size_t i = branch_ + (rivals_.empty() ? 0 : 1); i < plan_.branches.size(); ++i)
      ExplainScan({*plan_.branches[i][0]}, stage->add_inputs());
    if (stage->inputs_size() == 1) *stage = v1::PlanStage(stage->inputs(0));
  }

 private:
  struct Rival {
    const Scan* scan;
    std::unique_ptr<Operator> input;
    KeySet keys;
    int64_t rows = 0;  // that lack their documents
    size_t covered_bytes = 0;
    int64_t cost = 0;
  };

  Step Collect() {
    if (rivals_.empty()) {
      for (const SharedScan& scan : plan_.branches[branch_]) rivals_.push_back({scan.get(), Read(&context_, {*scan})});
      gathered_before_ = context_.gathered;
    }
    Rival& rival = *std::ranges::min_element(rivals_, {}, &Rival::cost);
    const Step step = rival.input->Next();
    rival.cost += kEntryCost;
    if (step == Step::kRow && IsAfter(rival.input->row().place, after_)) Keep(&rival);
    context_.gathered = gathered_before_ + rival.rows;
    if (step != Step::kEnd) return step == Step::kFailed ? step : Step::kBusy;
    keys_.Add(std::move(rival.keys));
    ended_.push_back(std::move(rival.input));
    rivals_.clear();
    if (++branch_ == plan_.branches.size()) context_.has_gathered = true;
    return Step::kBusy;
  }

  void Keep(Rival* rival) {
    const Row& row = rival->input->row();
    const std::string_view covered = CoveredOf(*rival->scan, row);
    rival->keys.Add(row.place, covered);
    rival->cost += covered.empty() ? kFetchCost : kEntryCost;
    if (covered.empty()) {
      ++rival->rows;
      return;
    }
    rival->covered_bytes += covered.size() + row.place.shard_key.size() + row.place.id.size();
    context_.repeated += static_cast<int64_t>(4 * rival->covered_bytes / KeySet::kMostBytes);
  }

  Context& context_;
  const Plan& plan_;
  const Place* after_;
  Place given_;  // if the keys did not fit into memory, another pass collects those after this one
  size_t branch_ = 0;
  std::vector<Rival> rivals_;
  std::vector<std::unique_ptr<Operator>> ended_;
  KeySet keys_;
  int64_t gathered_before_ = 0;
  int64_t returned_ = 0;
};

// Its rows cannot be resumed: a document that stands for earlier ones could be gone by the next page.
class DistinctScan final : public Operator {
 public:
  DistinctScan(Context* context, const Plan* plan)
      : context_(*context), plan_(*plan), scan_(*plan->branches[0][0]), input_(ReadRange(context, {scan_})) {
    row_ = {.fetcher = &context->fetcher, .resumable = false};
    while (scan_.parts[part_].path != context->plans.query.distinct) ++part_;
    missing_ = document::EncodeKey(document::ValueView());
    if (scan_.parts[part_].descending) missing_ = Inverted(missing_);
  }

  Step Next() override {
    if (context_.has_gathered) return keys_.Take(&row_) ? Step::kRow : Step::kEnd;
    const Step step = input_->Next();
    if (step == Step::kRow && IsAfter(input_->row().place, context_.after_key())) return Consider();
    context_.has_gathered = step == Step::kEnd;
    return step == Step::kFailed ? step : Step::kBusy;
  }

  void Explain(v1::PlanStage* stage) const override {
    input_->Explain(stage);
    stage->set_name("DISTINCT_SCAN");
  }

 private:
  // All values must fit into one page.
  static constexpr size_t kMostValueBytes = size_t{8} << 20;
  static constexpr size_t kBytesBesideValue = 64;

  std::string_view FirstValues(size_t count) const {
    const std::string_view all = input_->values();
    return scan_.index != nullptr ? FirstStoredParts(all, scan_.parts, count) : FirstParts(all, scan_.parts, count);
  }

  Step Consider() {
    const std::string_view values = FirstValues(part_ + 1);
    const std::string_view value = values.substr(FirstValues(part_).size());
    // An entry up to null may be that of a missing field or of an empty array.
    const bool is_doubtful = context_.plans.query.needs == Query::Needs::kDistinctElements &&
                             (scan_.parts[part_].descending ? value >= missing_ : value <= missing_);
    // Only its document tells the size of a shortened value.
    const bool is_shortened = scan_.index != nullptr && value.size() > document::kWholeValueBytes;
    bool has_value = true;
    if (!plan_.exact || is_doubtful || is_shortened) {
      const absl::StatusOr<std::string_view> document = DocumentOf(input_->row());
      if (!document.ok()) return context_.Fail(document.status());
      if (!context_.Matches(*document)) return context_.status.ok() ? Step::kBusy : Step::kFailed;
      const auto field = document::FindField(*document, scan_.parts[part_].path);
      if (is_shortened) bytes_ += document->size();
      has_value = !is_doubtful || (field && !field->IsContainer());
      if (!has_value && !scan_.HasArrays(part_)) return Step::kBusy;
    }
    const std::string_view covered = CoveredOf(scan_, input_->row());
    keys_.Add(input_->row().place, covered);
    if (covered.empty()) ++context_.gathered;
    bytes_ += values.size() + kBytesBesideValue;
    if (has_value) input_->SkipEqual(values.size());
    return bytes_ > kMostValueBytes || keys_.ceiling() ? Step::kStuck : Step::kBusy;
  }

  Context& context_;
  const Plan& plan_;
  const Scan& scan_;
  const std::unique_ptr<EntryReader> input_;
  size_t part_ = 0;
  std::string missing_;
  KeySet keys_;
  size_t bytes_ = 0;
};

class CountScan final : public Operator {
 public:
  CountScan(Context* context, const Scan& scan) : context_(*context), input_(ReadEntries(context, {scan})) {
    row_ = {.count = 0, .resumable = false};
  }

  Step Next() override {
    if (context_.has_gathered) return row_.count == 0 || std::exchange(has_answered_, true) ? Step::kEnd : Step::kRow;
    Step step = Step::kRow;
    // Once it has counted many, other plans have had their turns, and its steps can be longer.
    for (int64_t left = std::min<int64_t>(row_.count / 256, 16); left >= 0 && step == Step::kRow; --left) {
      step = input_->Next();
      if (step == Step::kRow && IsAfter(input_->row().place, context_.after_key())) ++row_.count;
    }
    context_.has_gathered = step == Step::kEnd;
    return step == Step::kFailed ? step : Step::kBusy;
  }

  void Explain(v1::PlanStage* stage) const override {
    input_->Explain(stage);
    stage->set_name("COUNT_SCAN");
  }

 private:
  Context& context_;
  const std::unique_ptr<EntryReader> input_;
  bool has_answered_ = false;
};

}  // namespace

std::unique_ptr<Operator> Gather(Context* context, const Plan& plan) {
  return std::make_unique<GatherKeys>(context, &plan);
}

std::unique_ptr<Operator> GatherDistinct(Context* context, const Plan& plan) {
  return std::make_unique<DistinctScan>(context, &plan);
}

std::unique_ptr<Operator> CountEntries(Context* context, const Plan& plan) {
  return std::make_unique<CountScan>(context, *plan.branches[0][0]);
}

}  // namespace terrane::search
