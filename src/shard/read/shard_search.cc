#include "shard/read/shard_search.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "cluster/routing/range_proto.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/filter/filter_node.h"
#include "migration/ownership/state_records.h"
#include "shard/read/copy_schema.h"
#include "shard/read/index_span.h"
#include "shard/read/request_query.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A longer search goes to a worker, so that it does not delay the other requests of its thread.
constexpr int64_t kFewSearchRows = 104;  // a driver's first batch
constexpr int64_t kFewSearchSteps = 512;
constexpr int64_t kFewSearchBytes = int64_t{256} << 10;

// Of two copies of a collection.
bool PlanAlike(const IndexesOfCopy* a, const IndexesOfCopy* b) {
  if (a == nullptr || b == nullptr) return a == b;
  return a->schema_revision == b->schema_revision &&
         std::ranges::equal(a->indexes, b->indexes, [](const CopyIndex& x, const CopyIndex& y) {
           return x.id() == y.id() && x.HasAll() == y.HasAll() && x.prefix() == y.prefix() &&
                  x.array_fields() == y.array_fields() && x.types() == y.types();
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
  search->ListCopies();
  TERRANE_RETURN_IF_ERROR(search->PlanCopies());
  search->OpenCopies();
  return search;
}

void ShardSearch::ListCopies() {
  const SearchedRanges& ranges = request_.ranges;
  std::map<CopyId, size_t> numbers;
  copy_of_.resize(ranges.size());
  copies_.reserve(ranges.size());
  visits_.reserve(ranges.size());
  for (size_t i = 0; i < ranges.size(); ++i) {
    if (ranges[i].view == nullptr) continue;
    copy_of_[i] = numbers.try_emplace(ranges[i].copy, copies_.size()).first->second;
    if (copy_of_[i] == copies_.size()) copies_.push_back({.first = &ranges[i]});
    copies_[copy_of_[i]].keys.push_back(ranges[i].keys);
    visits_.push_back(i);
  }
  if (request_.by_copy) std::ranges::stable_sort(visits_, {}, [this](size_t range) { return copy_of_[range]; });
}

absl::Status ShardSearch::NoteKeyChanges(const document::ShardKeyPattern& pattern) {
  const v1::SearchOptions& options = *request_.options;
  search::Query& query = request_.query;
  // With bounds in an index, the filter does not say what matches.
  if (options.began() == 0 || !request_.uses_former_keys || call_.statement != nullptr || !query.sort.parts().empty() ||
      !options.min().empty() || !options.max().empty() || options.has_keys())
    return absl::OkStatus();
  const KeyChanges& changes = core_.applier->key_changes();
  if (!changes.MayHaveAfter(options.began())) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const CollectionId collection, CollectionOf(core_, request_.ranges[0].copy));
  if (!changes.HasAny(collection)) return absl::OkStatus();
  changed_keys_ = {collection, options.began(), pattern.FilterTargets(query.filter).ranges};
  query.needs = search::Query::Needs::kDocuments;
  query.in_any_order = false;
  query.limit = 0;
  return absl::OkStatus();
}

absl::Status ShardSearch::PlanCopies() {
  search::Query& query = request_.query;
  const int64_t copies = std::ssize(copies_);
  query.keeps_failures = query.keeps_failures || request_.options->keeps_failures();
  // The indexes have not noted the types in old versions, or in a transaction's own changes.
  if (call_.statement != nullptr) query.fields.reset();
  query.sort_bytes /= (copies + 3) / 4;
  if (!query.sort.parts().empty()) query.page_bytes = (query.page_bytes + copies - 1) / copies;
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternIn(core_, request_.ranges[0]));
  TERRANE_RETURN_IF_ERROR(NoteKeyChanges(pattern));
  std::vector<std::pair<std::shared_ptr<const IndexesOfCopy>, std::shared_ptr<const search::Plans>>> known;
  for (Copy& copy : copies_) {
    TERRANE_ASSIGN_OR_RETURN(const auto indexes,
                             IndexesIn(core_, *copy.first->view, copy.first->copy, request_.index_changes));
    auto alike =
        std::ranges::find_if(known, [&](const auto& one) { return PlanAlike(one.first.get(), indexes.get()); });
    if (alike == known.end()) {
      search::Schema schema{pattern};
      TERRANE_RETURN_IF_ERROR(SetUsableIndexes(indexes.get(), request_.hint, *request_.options,
                                               document::CollationOf(query.filter), &schema));
      TERRANE_RETURN_IF_ERROR(SetSpan(*request_.options, &schema));
      if (!known.empty()) query.order = known[0].second->order;
      search::Query bound = query;
      TERRANE_RETURN_IF_ERROR(BindFilter(indexes.get(), &bound.filter));
      alike = known.emplace(alike, indexes, search::MakePlans(std::move(bound), std::move(schema)));
      has_order_ = has_order_ && alike->second->HasOrder();
      has_order_of_index_ = has_order_of_index_ && alike->second->HasOrderOfIndex();
    }
    copy.plans = alike->second;
  }
  plans_ = known[0].second;
  return absl::OkStatus();
}

// In key order, the later copies are opened when their turn comes.
void ShardSearch::OpenCopies() {
  if (request_.query.sort.parts().empty()) return OpenCopy(&copies_.front());
  std::vector<std::unique_ptr<search::Operator>> all;
  all.reserve(copies_.size());
  for (Copy& copy : copies_) {
    OpenCopy(&copy);
    all.push_back(std::move(copy.owned));
  }
  merged_ = search::MergeOf(std::move(all), plans_->order.descending_keys);
}

void ShardSearch::OpenCopy(Copy* copy) {
  const SearchedRange* const first = copy->first;
  const auto size = [this, first]() -> absl::StatusOr<search::CopySize> {
    TERRANE_ASSIGN_OR_RETURN(const ChunksSize sum,
                             SizeOfChunks(*first->view, first->copy, KeysOfCopy(request_.ranges, first->copy)));
    return sum.size;
  };
  if (!std::ranges::is_sorted(copy->keys, {}, &KeyRange::min)) std::ranges::sort(copy->keys, {}, &KeyRange::min);
  if (request_.options->has_keys()) {
    for (KeyRange& keys : copy->keys) keys = keys.Intersect(routing::FromProto(request_.options->keys()));
    std::erase_if(copy->keys, [](const KeyRange& keys) { return keys.Empty(); });
  }
  search::Source source{first->view, first->copy, std::move(copy->keys), request_.after, size};
  std::optional<search::Source> same;
  if (changed_keys_) same = source;
  auto opened = search::Search::Open(copy->plans, std::move(source));
  if (has_hurried_) opened->Hurry();
  copy->search = opened.get();
  copy->owned = std::move(opened);
  if (!same || !changed_keys_) return;
  auto former =
      std::make_unique<FormerKeys>(&core_, &*changed_keys_, copy->plans, *std::move(same), std::move(copy->owned));
  copy->former_keys = former.get();
  copy->owned = std::move(former);
}

absl::Status ShardSearch::Hold(Copy* copy) {
  if (copy->search == nullptr) OpenCopy(copy);
  TERRANE_ASSIGN_OR_RETURN(copy->held, Take(*copy->owned));
  // If the next copy gave up, the work on this one would be lost too.
  if (copy->held == search::Step::kEnd && time_.is_halfway() && is_unordered()) EndPage();
  // The next copy then works in memory that is still in the processor's cache.
  if (copy->held == search::Step::kEnd && copy != &copies_.front() && !request_.options->explain()) {
    copy->search->AddWork(&work_);
    *copy = {.held = search::Step::kEnd};
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> ShardSearch::Next() {
  absl::StatusOr<bool> found = merged_ != nullptr ? NextSorted() : NextByKey();
  if (found.ok() && *found) work_.matches += match_->count;
  return found;
}

absl::StatusOr<std::string_view> ShardSearch::Document() {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search::DocumentOf(*match_));
  if (match_->document.empty()) read_bytes_ += std::ssize(document);
  return document;
}

std::string_view ShardSearch::stored_key() const {
  const FormerKeys* const former = changed_keys_ ? copies_[copy_of_[range()]].former_keys : nullptr;
  return former != nullptr ? former->stored_key() : match_->place.shard_key;
}

bool ShardSearch::is_unordered() const {
  return copies_[copy_of_[range()]].plans->candidates.front().kind == search::Plan::Kind::kUnordered;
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
    for (const Copy& copy : copies_) {
      if (copy.search != nullptr) TERRANE_RETURN_IF_ERROR(copy.search->status());
      if (copy.former_keys != nullptr) TERRANE_RETURN_IF_ERROR(copy.former_keys->status());
    }
    return Internal("a search has failed without a reason");
  } else if (time_.over() && request_.in_pages && !std::exchange(has_hurried_, true)) {
    for (const Copy& copy : copies_) {
      if (copy.search != nullptr) copy.search->Hurry();
    }
  }
  if (!call_.may_block &&
      (rows_ > kFewSearchRows || time_.visited() > kFewSearchSteps || read_bytes_ > kFewSearchBytes))
    return NeedsWorker();
  return step;
}

absl::StatusOr<bool> ShardSearch::NextSorted() {
  while (true) {
    // A sort that was not resumed may give up. Its caller then sorts.
    const bool is_over = IsOver() && (reached_ || (!has_order_ && !request_.after));
    const absl::StatusOr<search::Step> taken = Take(*merged_);
    // The filter fails for a document behind this page. A limit may end the request before it.
    if (is_over && reached_ && absl::IsInvalidArgument(taken.status())) return false;
    TERRANE_RETURN_IF_ERROR(taken.status());
    const search::Step step = *taken;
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
    const absl::Status held = copy.held ? absl::OkStatus() : Hold(&copy);
    if (ends_here && absl::IsInvalidArgument(held)) return false;  // as in NextSorted
    TERRANE_RETURN_IF_ERROR(held);
    const search::Step step = copy.held.value_or(search::Step::kBusy);
    has_given_up_ = (step == search::Step::kStuck || time_.late()) && step != search::Step::kEnd && is_unordered();
    if (has_given_up_) return false;
    if (step == search::Step::kStuck) return Internal("no plan can continue the search");
    static constexpr search::Row kNoRow;
    const search::Row& row = step == search::Step::kEnd ? kNoRow : copy.owned->row();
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

void ShardSearch::ReportWork(v1::SearchWork* work) const {
  SearchWork all = work_;
  for (const Copy& copy : copies_) {
    if (copy.search != nullptr) copy.search->AddWork(&all);
  }
  work->set_keys(work->keys() + all.keys);
  work->set_documents(work->documents() + all.documents);
  work->set_matches(work->matches() + all.matches);
  work->set_scans(work->scans() || all.scans);
  work->set_sorts(work->sorts() || all.sorts);
  for (SearchWork::Index& index : all.indexes) {
    v1::SearchWork::Index& added = *work->add_indexes();
    added.set_id(index.id);
    added.set_name(std::move(index.name));
  }
}

void ShardSearch::Explain(v1::ShardPlans* plans) const {
  plans->set_shard(core_.shard);
  for (const Copy& copy : copies_) {
    if (copy.search == nullptr) continue;
    if (copy.search->chosen() != nullptr) copy.search->Explain(plans->add_chosen());
    if (copy.search->chosen() != nullptr || merged_ != nullptr) copy.search->ExplainRejected(plans);
  }
}

}  // namespace terrane::shard
