// Chooses among the candidates: the one with the least cost so far takes the next steps, until it has ended its trial.
#include <algorithm>

#include "document/index/index_order.h"
#include "storage/planner/trial.h"

namespace terrane::search {
namespace {

constexpr int kStepsOfTurn = 16;
// A plan that costs no more is taken without a look at the others.
constexpr int64_t kNegligibleCost = 200;

// `is_natural`: the search has the order of `_id` only because the collection is spread by a hash.
void AddWays(const Plan& plan, bool is_natural, SearchWork* work) {
  const auto add = [&](const Scan& scan, bool gives_order) {
    work->scans = work->scans || (is_natural && !scan.helps);
    if (scan.index != nullptr) return work->Use({.id = scan.index->id, .name = scan.index->name});
    scan.helps || gives_order ? work->Use({}) : void(work->scans = true);
  };
  for (const Streams& streams : plan.streams) add(*streams.scan, streams.sorted_parts > 0);
  for (const std::vector<SharedScan>& branch : plan.branches) {
    for (const SharedScan& scan : branch) add(*scan, false);
  }
  work->sorts = work->sorts || plan.sorts;
}

class Choice final : public Search {
 public:
  Choice(std::shared_ptr<const Plans> plans, Source source, std::optional<size_t> only)
      : plans_(std::move(plans)), source_(std::move(source)) {
    source_.ranges = CommonKeys(source_.ranges, plans_->documents->keys);
    for (size_t i = 0; i < plans_->candidates.size(); ++i) {
      if (only.value_or(i) == i)
        trials_.push_back(std::make_unique<Trial>(plans_.get(), &plans_->candidates[i], &source_));
    }
    // A sort may still have too much to do.
    if (only || source_.ranges.empty() || (trials_.size() == 1 && !trials_[0]->plan().sorts))
      winner_ = trials_[0].get();
  }

  Step Next() override {
    if (winner_ != nullptr) return winner_->Next(&shown_);
    if (steps_left_ == 0 || current_->has_ended()) return Choose();
    --steps_left_;
    current_->Advance();
    return current_->status().ok() ? Step::kBusy : Step::kFailed;
  }

  void Hurry() override {
    if (winner_ != nullptr) return;
    for (const auto& trial : trials_) {
      if (trial->can_pause() && (winner_ == nullptr || IsFurther(*trial, *winner_))) winner_ = trial.get();
    }
  }

  absl::Status status() const override {
    absl::Status first = size_ ? size_->status() : absl::OkStatus();
    for (const auto& trial : trials_) first.Update(trial->status());
    return first;
  }
  const Plan* chosen() const override { return winner_ != nullptr ? &winner_->plan() : nullptr; }
  void Explain(v1::PlanStage* stage) const override {
    if (winner_ != nullptr) winner_->Explain(stage);
  }
  void ExplainRejected(v1::ShardPlans* plans) const override {
    for (const auto& trial : trials_) {
      if (trial.get() != winner_) trial->ExplainTrial(plans->add_rejected());
    }
  }
  void AddWork(SearchWork* work) const override {
    if (source_.ranges.empty()) return;
    for (const auto& trial : trials_) trial->AddReads(work);
    const bool is_natural = plans_->schema.shard_key.is_spread() && plans_->query.order &&
                            plans_->query.sort.parts() == document::OrderOfIds().parts();
    if (winner_ != nullptr) AddWays(winner_->plan(), is_natural, work);
  }

 private:
  bool IsFurther(const Trial& one, const Trial& other) const {
    const std::optional<Place>&a = one.reached(), &b = other.reached();
    return a && (!b || Compare(a->view(), b->view(), plans_->order.descending_keys) > 0);
  }

  bool GivesUpOrder() const {
    const auto is_other_index = [](const auto& trial) { return trial->plan().sorts && trial->plan().helps; };
    return plans_->query.prefers_order && !source_.after && std::ranges::any_of(trials_, is_other_index) &&
           std::ranges::any_of(trials_, [](const auto& trial) { return trial->is_wasteful(); });
  }

  Step Choose() {
    int64_t least = Trial::kHopeless;
    for (const auto& trial : trials_) {
      const int64_t cost =
          std::max(trial->Cost(size_ ? &**size_ : nullptr), ScaledToLimit(kNegligibleCost, plans_->query));
      if (cost >= least) continue;
      least = cost;
      current_ = trial.get();
    }
    if (least == Trial::kHopeless || (!current_->has_ended() && GivesUpOrder())) return Step::kStuck;
    const Plan& plan = current_->plan();
    steps_left_ = 0;
    // However small the limit is, only the size says what a sort of all documents costs.
    const bool sorts_all_documents = !plan.helps && plan.sorts && plan.sorted_parts == 0;
    if (!size_ && (sorts_all_documents || (least > kNegligibleCost && (!plan.helps || plan.sorts))))
      return size_.emplace(source_.size()).ok() ? Step::kBusy : Step::kFailed;
    if (current_->has_ended()) winner_ = current_;
    steps_left_ = kStepsOfTurn;
    return Step::kBusy;
  }

  const std::shared_ptr<const Plans> plans_;
  Source source_;
  std::optional<absl::StatusOr<CopySize>> size_;
  std::vector<std::unique_ptr<Trial>> trials_;
  Trial* current_ = nullptr;
  int steps_left_ = 0;
  Trial* winner_ = nullptr;
};

}  // namespace

std::unique_ptr<Search> Search::Open(std::shared_ptr<const Plans> plans, Source source, std::optional<size_t> only) {
  return std::make_unique<Choice>(std::move(plans), std::move(source), only);
}

}  // namespace terrane::search
