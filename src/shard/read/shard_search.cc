#include "shard/read/shard_search.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "common/status.h"
#include "ownership/state_records.h"
#include "shard/read/copy_schema.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A longer search goes to a worker, so that it does not delay the other requests of its thread.
constexpr int64_t kFewSearchRows = 104;  // a driver's first batch
constexpr int64_t kFewSearchSteps = 512;
constexpr int64_t kFewSearchBytes = int64_t{256} << 10;

bool PlanAlike(const search::Schema& a, const search::Schema& b) {
  return a.forced == b.forced && std::ranges::equal(a.indexes, b.indexes, [](const auto& x, const auto& y) {
           return x.prefix == y.prefix && x.array_fields == y.array_fields && x.id == y.id;
         });
}

absl::StatusOr<document::ShardKeyPattern> PatternIn(const Core& core, const SearchedRange& range) {
  if (auto pattern = PatternOf(core, range.copy); pattern.ok()) return pattern;
  // The copy has moved away since the ownership was checked, but the view still has it.
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*range.view, range.copy));
  return PatternOf(ownership, range.copy);
}

}  // namespace

absl::Status SearchRequest::Resume(std::string_view resume) {
  if (resume.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const routing::ResumeKey from, DecodeResume(resume));
  after.emplace().Assign({"", from.shard_key, from.id});
  return absl::OkStatus();
}

std::vector<KeyRange> KeysOfCopy(const SearchedRanges& ranges, CopyId copy) {
  std::vector<KeyRange> keys;
  for (const SearchedRange& range : ranges) {
    if (range.copy == copy && range.view != nullptr) keys.push_back(range.keys);
  }
  if (!std::ranges::is_sorted(keys, {}, &KeyRange::min)) std::ranges::sort(keys, {}, &KeyRange::min);
  return keys;
}

ShardSearch::ShardSearch(const Core& core, const CallState& call, SearchRequest request)
    : core_(core), call_(call), request_(std::move(request)), time_(call, core.clock) {}

absl::StatusOr<std::unique_ptr<ShardSearch>> ShardSearch::Open(const Core& core, const CallState& call,
                                                               SearchRequest request) {
  std::unique_ptr<ShardSearch> search(new ShardSearch(core, call, std::move(request)));
  TERRANE_RETURN_IF_ERROR(search->OpenCopies());
  return search;
}

absl::Status ShardSearch::OpenCopies() {
  const SearchedRanges& ranges = request_.ranges;
  std::map<CopyId, size_t> numbers;
  std::vector<const SearchedRange*> firsts;
  copy_of_.resize(ranges.size());
  for (size_t i = 0; i < ranges.size(); ++i) {
    if (ranges[i].view == nullptr) continue;
    copy_of_[i] = numbers.try_emplace(ranges[i].copy, firsts.size()).first->second;
    if (copy_of_[i] == firsts.size()) firsts.push_back(&ranges[i]);
    visits_.push_back(i);
  }
  if (request_.by_copy) std::ranges::stable_sort(visits_, {}, [this](size_t range) { return copy_of_[range]; });
  search::Query& query = request_.query;
  query.keeps_failures = query.keeps_failures || request_.options->keeps_failures();
  query.sort_bytes /= (std::ssize(firsts) + 3) / 4;
  if (!query.sort.parts().empty()) query.page_bytes = (query.page_bytes + std::ssize(firsts) - 1) / std::ssize(firsts);
  TERRANE_ASSIGN_OR_RETURN(document::ShardKeyPattern pattern, PatternIn(core_, ranges[0]));
  search::Schema schema{std::move(pattern)};
  std::vector<std::shared_ptr<const search::Plans>> known;
  for (const SearchedRange* first : firsts) {
    TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core_, *first->view, first->copy, request_.index_changes));
    TERRANE_RETURN_IF_ERROR(SetUsableIndexes(indexes.get(), request_.hint, *request_.options, &schema));
    auto plans = std::ranges::find_if(known, [&](const auto& one) { return PlanAlike(one->schema, schema); });
    if (plans == known.end()) {
      if (!known.empty()) query.order = known[0]->order;
      plans = known.insert(plans, search::MakePlans(query, schema));
      has_order_ = has_order_ && (*plans)->HasOrder();
    }
    const auto size = [first, &ranges]() -> absl::StatusOr<search::CopySize> {
      TERRANE_ASSIGN_OR_RETURN(const ChunksSize sum,
                               SizeOfChunks(*first->view, first->copy, KeysOfCopy(ranges, first->copy)));
      return sum.size;
    };
    auto opened =
        search::Search::Open(*plans, {first->view, first->copy, KeysOfCopy(ranges, first->copy), request_.after, size});
    copies_.push_back({.search = opened.get()});
    copies_.back().owned = std::move(opened);
  }
  plans_ = known[0];
  if (query.sort.parts().empty()) return absl::OkStatus();
  std::vector<std::unique_ptr<search::Operator>> all;
  all.reserve(copies_.size());
  for (Copy& copy : copies_) all.push_back(std::move(copy.owned));
  merged_ = search::MergeOf(std::move(all), plans_->order.descending_keys);
  return absl::OkStatus();
}

absl::StatusOr<bool> ShardSearch::Next() {
  return merged_ != nullptr ? NextSorted() : NextByKey();
}

absl::StatusOr<std::string_view> ShardSearch::Document() {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search::DocumentOf(*match_));
  if (match_->document.empty()) read_bytes_ += std::ssize(document);
  return document;
}

bool ShardSearch::IsOver() const {
  return is_full_ || (request_.in_pages && (time_.over() || read_bytes_ >= request_.most_read_bytes));
}

absl::StatusOr<search::Step> ShardSearch::Take(search::Operator& from) {
  TERRANE_RETURN_IF_ERROR(time_.Visit(call_));
  const search::Step step = from.Next();
  if (step == search::Step::kRow || step == search::Step::kPassed) {
    read_bytes_ += std::ssize(from.row().document);
    // The next page would take as long to begin, so this one should not end with its first row.
    if (++rows_ == 1 && has_hurried_) time_ = PageTime(call_, core_.clock);
  } else if (step == search::Step::kFailed) {
    for (const Copy& copy : copies_) TERRANE_RETURN_IF_ERROR(copy.search->status());
    return Internal("a search has failed without a reason");
  } else if (time_.over() && request_.in_pages && !std::exchange(has_hurried_, true)) {
    for (const Copy& copy : copies_) copy.search->Hurry();
  }
  if (!call_.may_block &&
      (rows_ > kFewSearchRows || time_.visited() > kFewSearchSteps || read_bytes_ > kFewSearchBytes))
    return Aborted("this takes longer");
  return step;
}

absl::StatusOr<bool> ShardSearch::NextSorted() {
  while (true) {
    // A sort that was not resumed may give up. Its caller then sorts.
    const bool is_over = IsOver() && (reached_ || (!has_order_ && !request_.after));
    TERRANE_ASSIGN_OR_RETURN(const search::Step step, Take(*merged_));
    done_ = step == search::Step::kEnd;
    if (done_ || is_over || step == search::Step::kStuck) return false;
    if (step == search::Step::kBusy) continue;
    match_ = &merged_->row();
    (reached_ ? *reached_ : reached_.emplace()).Assign(match_->place);
    if (step == search::Step::kRow) return true;
  }
}

absl::StatusOr<bool> ShardSearch::NextByKey() {
  while (visit_ < visits_.size()) {
    Copy& copy = copies_[copy_of_[range()]];
    const bool is_over = is_resumable_ && IsOver();
    if (is_over && match_ == nullptr && visit_ > 0 && !has_entered_range_) return false;
    const bool ends_here = is_over && match_ != nullptr;
    if (ends_here) {
      reached_.emplace().Assign(match_->place);
      reached_range_ = range();
    }
    // One more step often shows that the range has ended.
    if (!copy.held) {
      TERRANE_ASSIGN_OR_RETURN(copy.held, Take(*copy.owned));
    }
    const search::Step step = copy.held.value_or(search::Step::kBusy);
    if (step == search::Step::kStuck) return Internal("no plan can continue the search");
    const search::Row& row = copy.owned->row();
    const std::optional<std::string>& end = request_.ranges[range()].keys.max;
    match_ = nullptr;
    if (step != search::Step::kBusy) is_resumable_ = step == search::Step::kEnd || row.resumable;
    has_entered_range_ =
        step == search::Step::kBusy || (step != search::Step::kEnd && (!end || row.place.shard_key < *end));
    if (!has_entered_range_) {
      // All ranges of a copy that has ended are done. A count has covered them.
      ++visit_;
      if (step == search::Step::kEnd && visit_ < visits_.size() && &copies_[copy_of_[range()]] == &copy)
        is_resumable_ = false;
      continue;
    }
    if (ends_here) return false;
    copy.held.reset();
    if (step == search::Step::kBusy ||
        (step == search::Step::kPassed && row.place.shard_key < request_.ranges[range()].keys.min))
      continue;
    match_ = &row;
    if (step == search::Step::kRow) return true;
  }
  done_ = true;
  return false;
}

void ShardSearch::ReportRanges(RangesProgress* ranges) const {
  while (ranges->size() < std::ssize(request_.ranges)) ranges->Add();
  for (size_t i = 0; i < visit_; ++i) ranges->Mutable(static_cast<int>(visits_[i]))->set_done(true);
  if (reached_)
    ranges->Mutable(static_cast<int>(reached_range_))->set_resume(EncodeResume(reached_->shard_key, reached_->id));
}

void ShardSearch::Explain(v1::ShardPlans* plans) const {
  plans->set_shard(core_.shard);
  for (const Copy& copy : copies_) {
    if (copy.search->chosen() != nullptr) copy.search->Explain(plans->add_chosen());
    if (copy.search->chosen() != nullptr || merged_ != nullptr) copy.search->ExplainRejected(plans);
  }
}

}  // namespace terrane::shard
