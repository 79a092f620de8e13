#include "storage/planner/trial.h"

#include <algorithm>

#include "document/search/ranked_filter.h"

namespace terrane::search {
namespace {

constexpr int64_t kMostTrialMatches = 10'000;
constexpr int64_t kMostTrialBytes = int64_t{4} << 20;
// So a small collection has the plan that it will have when it has grown.
constexpr int64_t kWholeScanCost = 500;
// A sort must end within its page.
constexpr int64_t kMostSortedDocuments = 100'000;
constexpr int64_t kMostSortedBytes = int64_t{64} << 20;

std::unique_ptr<Operator> AccessOf(Context* context, const Plan& plan) {
  if (plan.kind == Plan::Kind::kGather) return Gather(context, plan);
  if (plan.kind == Plan::Kind::kDistinct) return GatherDistinct(context, plan);
  if (plan.kind == Plan::Kind::kCount) return CountEntries(context, plan);
  if (plan.kind == Plan::Kind::kUnordered) return ReadUnordered(context, plan);
  if (plan.kind == Plan::Kind::kRanked)
    return document::HasNear(context->plans.query.filter) ? ReadByDistance(context, plan) : ReadByScore(context, plan);
  const std::optional<Place>& after = context->source.after;
  std::vector<std::unique_ptr<Operator>> inputs;
  for (const Streams& streams : plan.streams) {
    for (const std::string& prefix : streams.prefixes) {
      inputs.push_back(Read(context, {.scan = *streams.scan,
                                      .prefix = prefix,
                                      .fixed_parts = streams.fixed_parts,
                                      .sorted_parts = plan.sorted_parts,
                                      .backward = streams.backward,
                                      .after = after && (!plan.sorts || plan.sorted_parts > 0) ? &*after : nullptr,
                                      .has_order = !plan.sorts}));
    }
  }
  return MergeOf(std::move(inputs), context->plans.order.descending_keys);
}

// The costs are those of small documents. Beside large ones, entries that stand for them are so many times cheaper.
int64_t AdvantageOfCover(const Plan& plan, const CopySize& size) {
  constexpr int64_t kSmallDocumentBytes = 2048;
  return plan.covered ? 1 + size.bytes / (size.documents + 1) / kSmallDocumentBytes : 1;
}

int64_t CostOf(const Context& work, int64_t advantage) {
  return kEntryCost * (work.entries + work.covered + 2 * work.repeated) / advantage + kScanCost * work.scanned +
         kJumpCost * work.jumps + kFetchCost * work.fetcher.fetched();
}

// Of a plan that has no bounds.
int64_t WholeCostOf(const Plan& plan, bool reads_documents, const CopySize& size) {
  constexpr int64_t kEntriesOfAPass = 100'000;
  if (!plan.covered) return size.documents * (reads_documents ? kScanCost : kEntryCost + kFetchCost);
  const int64_t passes = plan.kind == Plan::Kind::kGather ? size.documents / kEntriesOfAPass : 0;
  return size.documents * kEntryCost * (2 + std::min<int64_t>(passes, 1000)) / AdvantageOfCover(plan, size);
}

}  // namespace

Trial::Trial(const Plans* plans, const Plan* plan, const Source* source)
    : plan_(*plan), context_(plans, source), probed_(plans, source) {
  const Query& query = plans->query;
  const bool can_stop = !sorts_all() && plan_.kind != Plan::Kind::kCount && plan_.kind != Plan::Kind::kDistinct;
  if (can_stop && (query.limit > 0 || query.page_bytes > 0))
    wanted_ = query.limit > 0 ? std::min(query.limit, kMostTrialMatches) : kMostTrialMatches;
  has_ended_ = wanted_ == 0 && reads_all_documents();
}

Operator& Trial::Root() {
  if (root_ != nullptr) return *root_;
  root_ = KeepMatches(&context_, plan_, AccessOf(&context_, plan_));
  if (plan_.sorts) root_ = SortRuns(&context_, std::move(root_));
  context_.fetcher.ReadAheadWith([this](size_t most, const Operator::Foreseen& add) { Foresee(most, add); },
                                 sorts_all() ? 0 : context_.plans.query.limit);
  const bool is_named = plan_.streams.size() == 1 && plan_.streams[0].scan->named && plan_.sorted_parts == 0;
  if (plan_.kind == Plan::Kind::kGather || is_named) context_.fetcher.UseBatches();
  return *root_;
}

void Trial::Foresee(size_t most, const Operator::Foreseen& add) {
  for (size_t i = given_; i < kept_.size() && most > 0; ++i) {
    if (!kept_[i].document.empty()) break;  // then hardly any lacks its document
    add(kept_[i].place.view());
    --most;
  }
  if (most > 0 && !last_step_) root_->Foresee(most, add);
}

bool Trial::reads_all_documents() const {
  return !plan_.helps && plan_.streams.size() == 1 && plan_.streams[0].scan->index == nullptr;
}

void Trial::Advance() {
  if (wanted_ == 0 && plan_.kind == Plan::Kind::kStream && probe_ == nullptr) probe_ = AccessOf(&probed_, plan_);
  Operator& from = probe_ != nullptr ? *probe_ : Root();
  const Step step = from.Next();
  if (step == Step::kBusy) {
    has_ended_ = wanted_ == 0 && context_.has_gathered;
  } else if (step == Step::kRow || step == Step::kPassed) {
    (reached_ ? *reached_ : reached_.emplace()).Assign(from.row().place);
    if (step == Step::kRow && from.row().document.empty()) ++unfetched_;
    if (step == Step::kRow && probe_ == nullptr) Keep(from.row());
  } else {
    has_ended_ = true;
    if (probe_ == nullptr) last_step_ = step;
  }
}

void Trial::Keep(const Row& row) {
  Kept& kept = kept_.emplace_back();
  kept.place.Assign(row.place);
  kept.document = row.document;
  kept_bytes_ += std::ssize(row.document) + std::ssize(row.place.id) + std::ssize(row.place.fields);
  const int64_t page_bytes = context_.plans.query.page_bytes;
  has_ended_ =
      std::ssize(kept_) == wanted_ || kept_bytes_ >= kMostTrialBytes || (page_bytes > 0 && kept_bytes_ >= page_bytes);
}

int64_t Trial::Cost(const CopySize* size) const {
  const int64_t found = std::ssize(kept_);
  if (last_step_ == Step::kStuck && found == 0) return kHopeless;
  const CopySize all = size != nullptr ? *size : CopySize();
  const int64_t to_fetch =
      unfetched_ + (wanted_ > 0 ? std::min(context_.gathered, wanted_ - found) : context_.gathered);
  if (sorts_all()) {
    const int64_t sorted =
        reads_all_documents() ? all.documents : to_fetch + probed_.scanned + context_.covered + probed_.covered;
    const int64_t fetched = sorted - context_.covered - probed_.covered;
    if (sorted > kMostSortedDocuments || fetched * (all.bytes / (all.documents + 1)) > kMostSortedBytes)
      return kHopeless;
  }
  const int64_t advantage = AdvantageOfCover(plan_, all);
  int64_t cost = CostOf(context_, advantage) + CostOf(probed_, advantage);
  if (!plan_.exact || context_.plans.query.needs != Query::Needs::kCount) cost += kFetchCost * to_fetch;
  if (plan_.helps) return cost;
  const int64_t whole = WholeCostOf(plan_, reads_all_documents(), all);
  if (wanted_ == 0) {
    cost = std::max(cost, whole);
  } else if (!has_ended_) {
    cost = std::max(cost, std::min(whole, std::max(cost, kScanCost) * wanted_ / (found + 1)));
  }
  return cost + (plan_.sorted_parts == 0 ? ScaledToLimit(kWholeScanCost, context_.plans.query) : 0);
}

Step Trial::Next(const Row** row) {
  if (given_ < kept_.size()) {
    const Kept& kept = kept_[given_++];
    given_row_ = {.place = kept.place.view(), .document = kept.document, .fetcher = &context_.fetcher};
    *row = &given_row_;
    return Step::kRow;
  }
  if (last_step_) return *last_step_;
  const Step step = Root().Next();
  *row = &root_->row();
  return step;
}

void Trial::ExplainTrial(v1::PlanStage* stage) {
  Explain(stage);
  if (probe_ == nullptr) return;
  while (stage->name() == "SORT" || stage->name() == "FETCH") stage = stage->mutable_inputs(0);
  stage->Clear();
  probe_->Explain(stage);
}

}  // namespace terrane::search
