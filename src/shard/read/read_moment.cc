#include "shard/read/read_moment.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/status.h"
#include "document/pipeline/needs.h"
#include "shard/history/memory_overlay.h"
#include "shard/read/request_query.h"
#include "shard/transaction/overlay_view.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Beyond these numbers, it is cheaper to wait, or to let the proxy begin again.
constexpr size_t kMostTestedProposals = 32;
constexpr int kMostTestedOfCommits = 1000;
constexpr size_t kMostTestedChanges = 256;
constexpr size_t kMostChangesToConfirm = 4096;
// About what the history's memory holds.
constexpr size_t kMostChangesLaidOver = 200'000;
// An older commit may wait for a dead shard, so all its changes are tested.
constexpr std::chrono::seconds kCommitIsStuck(1);

absl::StatusOr<document::Filter> FilterOfPipeline(std::string_view bson) {
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline, query::Pipeline::FromBson(bson));
  return ParseFilter(query::FirstMatchesOf(pipeline).filter, pipeline.now_ms());
}

}  // namespace

// A document that has changed after the moment.
struct ReadMoment::Changed {
  const SearchedRange* range = nullptr;
  SharedVersion first;  // of that moment
  bool has_matched = false;
  bool exists = false;  // in the view
};

void ReadMoment::BeforeView() {
  applied_ = core_.applier->recent_changes().applied_time();
  if (first_applied_ == 0) {
    // A process that has just started has applied no entry with a time yet.
    first_applied_ = applied_ != 0 ? applied_ : core_.applier->written_until();
    must_show_ = std::max(route_.known_until() != 0 ? route_.known_until() : first_applied_, read_->after_time());
  }
  if (std::exchange(has_awaited_commit_, false)) must_show_ = std::max(must_show_, applied_);
  // An entry is first proposed, then prepared or in the view. So the looks have this order.
  if (const uint64_t time = has_time_ ? TimeToPromise() : 0; time != 0)
    proposed_ = core_.proposer->in_flight().UpTo(time, route_.collection_id(), kMostTestedProposals);
  const Locks& locks = core_.applier->locks();
  large_commits_ = locks.changes_of_large_commits();
  prepared_ = locks.Any() ? locks.All() : nullptr;
}

const SearchedRange* ReadMoment::RangeOf(std::string_view shard_key, std::string_view id) {
  if (!id_.empty() && id != id_) return nullptr;
  const auto min_of = [](const SearchedRange* range) -> std::string_view { return range->keys.min; };
  if (served_.empty()) {
    for (const SearchedRange& range : *ranges_) {
      if (range.view != nullptr) served_.push_back(&range);
    }
    std::ranges::sort(served_, {}, min_of);
  }
  const auto next = std::ranges::upper_bound(served_, shard_key, {}, min_of);
  return next != served_.begin() && (*std::prev(next))->keys.Contains(shard_key) ? *std::prev(next) : nullptr;
}

// Check fails for a filter that needs an index, such as $text.
bool ReadMoment::Matches(std::string_view document) {
  if (document.empty()) return false;
  if (!parsed_) parsed_ = pipeline_.empty() ? ParseFilter(filter_, now_ms_) : FilterOfPipeline(pipeline_);
  return !parsed_->ok() || (*parsed_)->Check(document).value_or(true);
}

// If the view has the write already, either answer is right.
absl::StatusOr<bool> ReadMoment::ChangesMatch(const v1::WriteEntry& write, int* tests_left) {
  if (write.collection_id() != route_.collection_id()) return false;
  const CopyId copy(write.copy_id());
  // An insert then gets its key when it is applied, and deletes other documents.
  if (const auto schema = core_.applier->IndexesOf(copy); schema != nullptr && schema->options.capped_bytes() != 0)
    return true;
  for (const v1::Change& change : write.changes()) {
    const bool is_patched = !change.patch().empty();
    const SearchedRange* const range = RangeOf(change.shard_key(), change.id());
    if (range == nullptr || (!WritesDocument(change) && !is_patched)) continue;
    if (--*tests_left < 0 || is_patched || Matches(change.document())) return true;
    if (change.added()) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto old, range->view->GetDocument(range->copy, change.shard_key(), change.id()));
    if (old && Matches(*old)) return true;
  }
  return false;
}

absl::StatusOr<uint64_t> ReadMoment::LastMatchingProposal() {
  if (proposed_.size() > kMostTestedProposals) return proposed_.front().first;
  for (const auto& [time, entry] : proposed_) {
    absl::StatusOr<bool> matches = entry.whole == nullptr;
    int tests_left = INT32_MAX;
    const auto test = [&](const v1::WriteEntry& write) {
      matches = ChangesMatch(write, &tests_left);
      return matches.value_or(true);
    };
    if (entry.whole != nullptr) AnyWrite(*entry.whole, test);
    TERRANE_RETURN_IF_ERROR(matches.status());
    if (*matches) return time;
  }
  return 0;
}

absl::StatusOr<PreparedList> ReadMoment::MatchingCommits() {
  PreparedList found;
  lacks_commit_ = false;
  if (prepared_ == nullptr) return found;
  // A commit that is prepared later counts later. Not waiting for those keeps a read from starving.
  const uint64_t last = std::max(TimeToPromise(), route_.known_until() != 0 ? route_.known_until() : first_applied_);
  int tests_left = kMostTestedOfCommits;
  for (const SharedPrepared& prepared : *prepared_) {
    const auto locks = [&](const SearchedRange& range) {
      return id_.empty() ? prepared->LocksIn(range.copy, range.keys)
                         : prepared->Locks(DocumentLatch(range.copy, range.keys.min, id_));
    };
    if (std::ranges::none_of(*ranges_, locks)) continue;
    const bool may_be_half_applied = route_.moment() == 0 && prepared->entry().piece() > 0;
    if (prepared->time() > last && !may_be_half_applied) {
      lacks_commit_ = true;
      continue;
    }
    if (core_.proposer->LogWall() - WallOfHybrid(prepared->time()) > kCommitIsStuck) tests_left = INT32_MAX;
    for (const v1::WriteEntry& part : prepared->entry().parts()) {
      TERRANE_ASSIGN_OR_RETURN(const bool matches, ChangesMatch(part, &tests_left));
      if (!matches) continue;
      found.push_back(prepared);
      // Another shard may show its part already, so the answer must have this one.
      has_awaited_commit_ =
          has_awaited_commit_ || route_.known_until() == 0 || prepared->time() <= route_.known_until();
      break;
    }
  }
  return found;
}

absl::StatusOr<ReadMoment::Verdict> ReadMoment::Examine(SearchRequest* wanted, const DoneCallback& again) {
  if (read_->mode() == v1::FOLLOWER) return Verdict::kRead;
  ranges_ = &wanted->ranges;
  served_.clear();
  TERRANE_ASSIGN_OR_RETURN(const uint64_t proposal, LastMatchingProposal());
  if (proposal != 0) {
    const auto on_worker = [executor = core_.executor, again] {
      if (!executor->Post([again] { again(absl::OkStatus()); }))
        again(Unavailable("the server is overloaded or stopping"));
    };
    if (!core_.proposer->AwaitUpTo(proposal, on_worker)) again(absl::OkStatus());
    return Verdict::kWaits;
  }
  TERRANE_ASSIGN_OR_RETURN(PreparedList commits, MatchingCommits());
  const bool has_moment = route_.moment() != 0 && has_time_;
  // Without a moment, nothing would hide the first pieces of a commit that has begun just before the view.
  if (!commits.empty() || (!has_moment && large_commits_ != core_.applier->locks().changes_of_large_commits())) {
    if (!core_.transactions->AwaitAll(std::move(commits), again)) again(absl::OkStatus());
    return Verdict::kWaits;
  }
  if (route_.unchanged_since() != 0) return ShowMoment(route_.unchanged_since(), wanted);
  return has_moment ? ShowMoment(route_.moment(), wanted) : Answer(Verdict::kRead, route_.moment());
}

absl::StatusOr<ReadMoment::Verdict> ReadMoment::ShowMoment(uint64_t since, SearchRequest* wanted) {
  const bool confirms = route_.unchanged_since() != 0;
  const uint64_t last_shown = route_.moment() != 0 ? std::max(route_.moment(), must_show_) : UINT64_MAX;
  std::vector<SharedVersion> versions;
  if (!core_.applier->history().ChangesAfter(CollectionId(route_.collection_id()), since,
                                             confirms ? kMostChangesToConfirm : kMostChangesLaidOver, &versions))
    return Refuse(core_.proposer->NextTime());
  std::vector<Changed> changed;
  std::map<DocumentPlace, size_t> numbers;
  size_t shown = 0;
  for (SharedVersion& version : versions) {
    const SearchedRange* const range = RangeOf(version->shard_key, version->id);
    if (range == nullptr) continue;
    if (version->time <= last_shown && ++shown > kMostTestedChanges && !confirms) return Refuse(must_show_);
    const auto [number, is_new] = numbers.try_emplace(version->place(), changed.size());
    if (is_new) changed.push_back({range, version});
    Changed& document = changed[number->second];
    document.has_matched = document.has_matched || Matches(version->document);
    if (document.has_matched && document.first->time <= last_shown) return Refuse(must_show_);
  }
  for (Changed& document : changed) {
    const OldVersion& old = *document.first;
    TERRANE_ASSIGN_OR_RETURN(const auto now,
                             document.range->view->GetDocument(document.range->copy, old.shard_key, old.id));
    document.exists = now.has_value();
    document.has_matched = document.has_matched || (now && Matches(*now));
    if (document.has_matched && old.time <= last_shown) return Refuse(must_show_);
    if (now ? *now == old.document : old.document.empty()) document.has_matched = false;
  }
  if (confirms) return Answer(Verdict::kUnchanged, route_.moment());
  std::erase_if(changed, [](const Changed& document) { return !document.has_matched; });
  if (!changed.empty()) LayOver(changed, wanted);
  return Answer(Verdict::kRead, route_.moment());
}

void ReadMoment::LayOver(const std::vector<Changed>& changed, SearchRequest* wanted) const {
  const auto overlay = std::make_shared<MemoryOverlay>();
  for (const Changed& document : changed) {
    overlay->Put(document.first->place(), DocumentOf(document.first));
    wanted->added_later += (document.exists ? 1 : 0) - (document.first->document.empty() ? 0 : 1);
  }
  std::map<CopyId, std::shared_ptr<const storage::ReadView>> views;
  for (SearchedRange& range : wanted->ranges) {
    if (range.view == nullptr) continue;
    const auto [view, is_new] = views.try_emplace(range.copy);
    if (is_new) view->second = OverlayView(&core_, range.view, range.copy, overlay, /*finds_retries=*/true);
    range.view = view->second;
  }
}

ReadMoment::Verdict ReadMoment::Answer(Verdict verdict, uint64_t moment) const {
  if (times_ == nullptr) return verdict;
  // The view is that of `applied_`, unless the applier has been busy with the collection since.
  std::vector<SharedVersion> none;
  if (moment == 0 && !lacks_commit_ &&
      core_.applier->history().ChangesAfter(CollectionId(route_.collection_id()), applied_, 0, &none))
    moment = applied_;
  times_->set_moment(moment);
  times_->set_applied(first_applied_);
  return verdict;
}

ReadMoment::Verdict ReadMoment::Refuse(uint64_t later) const {
  if (route_.unchanged_since() != 0) return Answer(Verdict::kChanged, route_.moment());
  return Answer(Verdict::kTooEarly, std::max(later, route_.moment() + 1));
}

}  // namespace terrane::shard
