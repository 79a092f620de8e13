#include "proxy/write/all_matches.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "net/rpc/part_status.h"
#include "proxy/route/replaced.h"
#include "proxy/write/earlier_attempts.h"
#include "proxy/write/listed_changes.h"
#include "proxy/write/match_order.h"
#include "proxy/write/one_document.h"
#include "proxy/write/statement_token.h"

namespace terrane::proxy {
namespace {

constexpr size_t kFewestRangesOfWrite = 16;
constexpr size_t kMostRangesOfWrite = 1024;

absl::Status CollectionHasLeft() {
  return rpc::WithReason(NotFound("the collection was dropped or renamed"), v1::ErrorDetail::NO_SUCH_COLLECTION);
}

class Sweep {
 public:
  Sweep(const WriteContext& context, const Write& write, WallTime began, MonotonicTime answer_by)
      : context_(context), write_(write), statement_(write.statement), answer_by_(answer_by) {
    statement_.set_upsert(false);
    if (statement_.has_search()) statement_.mutable_search()->clear_began();
    if (const uint64_t time = SearchBegan(context, began); time != 0) statement_.mutable_search()->set_began(time);
  }

  // In the place of Run, for a statement that has all its keys left.
  Task<> RunListed(std::vector<v1::ListedMatch> matches, StatementProgress* progress) {
    ListedChanges changes(&context_, &statement_, &write_.plan.ranges);
    for (v1::ListedMatch& match : std::exchange(matches, {})) changes.Add(std::move(match));
    progress->left.clear();
    absl::Status status = co_await changes.Run(&progress->counts);
    has_begun_ = changes.has_begun();
    co_return co_await End(std::move(status), progress);
  }

  // Takes what it has done out of `progress`. After an error, the piece that has met it is the first one.
  Task<> Run(StatementProgress* progress) {
    if (std::exchange(progress->failed, false)) {
      Walk alone;
      alone.left.push_back(std::move(progress->left.front()));
      progress->left.pop_front();
      co_await WalkOn(&alone, /*one_page=*/true);
      TERRANE_CO_RETURN_IF_ERROR(Collect(&alone, progress));
    }
    std::map<ShardName, Walk> walks = Divide(std::exchange(progress->left, {}));
    do {
      std::vector<Task<bool>> running;
      for (auto& [shard, walk] : walks) {
        // The requests of a transaction take turns anyway, and its first error is the one to report.
        if (context_.in_transaction()) {
          co_await WalkOn(&walk, /*one_page=*/false);
        } else {
          running.push_back(WalkOn(&walk, /*one_page=*/false));
        }
      }
      for (const Task<bool>& one : running) co_await one;
    } while (ForgetRefusalsForArrays(&walks));
    absl::Status status;
    for (auto& [shard, walk] : walks) status.Update(Collect(&walk, progress));
    co_return co_await End(std::move(status), progress);
  }

  bool has_begun() const { return has_begun_; }
  // Whether a later page may have a document whose key the statement has changed, and no retry record shows that.
  bool may_meet_again() const { return context_.in_transaction() && context_.collection->pattern.is_spread_by_field(); }

 private:
  struct Walk {
    std::deque<WalkPiece> left;  // in key order
    v1::RetryRecord counts;
    absl::Status status;
    bool omits_arrays = false;  // its last page has told the shard that the plan expects none
  };

  // A shard that accepts a first page proves that the collection had no array when the statement began. So the plan
  // holds, also if another shard has heard of an array meanwhile. Returns whether the walks can go on.
  bool ForgetRefusalsForArrays(std::map<ShardName, Walk>* walks) {
    const auto may_go_on = [](const Walk& walk) {
      return walk.status.ok() || (walk.omits_arrays && IsCollectionReplaced(walk.status));
    };
    if (!has_begun_ || !has_failed_ || !std::ranges::all_of(std::views::values(*walks), may_go_on)) return false;
    for (Walk& walk : std::views::values(*walks)) walk.status = absl::OkStatus();
    has_failed_ = false;
    return true;
  }

  Task<> End(absl::Status status, StatementProgress* progress) const {
    // The statement must not begin again in the collection that has the name now.
    if (has_begun_ && IsCollectionReplaced(status) && !context_.Map()->IsReplaced(context_.collection->id))
      co_return CollectionHasLeft();
    if (!status.ok() || !progress->left.empty() || !write_.statement.upsert() || progress->counts.matched() > 0)
      co_return status;
    Write upsert = write_;
    upsert.AimAtFirstMatch();
    TERRANE_CO_ASSIGN_OR_RETURN(progress->counts, co_await ChangeOne(context_, upsert));
    co_return absl::OkStatus();
  }

  std::map<ShardName, Walk> Divide(std::deque<WalkPiece> pieces) const {
    std::ranges::sort(pieces, {}, [](const WalkPiece& piece) { return std::string_view(piece.range.min); });
    const auto map = context_.Map();
    // As before it was spread, a document can take the unique value that an earlier one has freed.
    const bool keeps_order = context_.collection->spread && MayTakeValues(*context_.collection, write_.statement);
    std::map<ShardName, Walk> walks;
    for (WalkPiece& piece : FitToChunks(*map, context_.collection->id, std::move(pieces))) {
      const routing::ChunkRoute* const chunk = map->Find(context_.collection->id, piece.range.min);
      walks[chunk != nullptr && !keeps_order ? chunk->shard : ShardName()].left.push_back(std::move(piece));
    }
    return walks;
  }

  static absl::Status Collect(Walk* walk, StatementProgress* progress) {
    AddCountsOfPage(walk->counts, &progress->counts);
    const bool fails = !walk->status.ok() && !std::exchange(progress->failed, true);
    std::ranges::move(walk->left, std::inserter(progress->left, fails ? progress->left.begin() : progress->left.end()));
    return walk->status;
  }

  // Returns whether it has got to its end.
  Task<bool> WalkOn(Walk* walk, bool one_page) {
    size_t most = kMostRangesOfWrite;
    while (!walk->left.empty() && !has_failed_ &&
           !(has_begun_ && met_ids_.empty() && context_.clock().Now() >= answer_by_)) {
      ShardWrite page(context_);
      FillPage(walk->left, most, &page);
      walk->omits_arrays = page.scope.omits_arrays;
      const absl::StatusOr<bool> was_sent = co_await page.Send();
      if (was_sent.ok() && !*was_sent) {
        walk->left = FitToChunks(*context_.Map(), context_.collection->id, std::move(walk->left));
        continue;
      }
      const size_t before = walk->left.size();
      walk->status = was_sent.status();
      if (walk->status.ok()) walk->status = co_await ChangeLeftOut(page.response.mutable_results(0));
      if (walk->status.ok()) walk->status = TakePage(page.response.results(0), walk);
      if (walk->status.ok() && !walk->left.empty()) walk->status = CheckName();
      if (!walk->status.ok()) has_failed_ = true;
      if (one_page) break;
      // The shard looks at each range of a request, also if the page ends before it.
      most = std::clamp(4 * (before - walk->left.size()), kFewestRangesOfWrite, kMostRangesOfWrite);
    }
    co_return walk->left.empty();
  }

  // Changes the matches of a page that take values of global indexes or have got other shard keys, and adds their counts.
  Task<> ChangeLeftOut(v1::WriteResult* result) {
    for (v1::RangeProgress& range : *result->mutable_ranges()) {
      if (!range.deferred().empty()) has_begun_ = true;
      if (!may_meet_again()) continue;
      auto& deferred = *range.mutable_deferred();
      const auto is_met = [this](const v1::DocumentId& one) { return !met_ids_.insert(one.id()).second; };
      deferred.erase(std::remove_if(deferred.begin(), deferred.end(), is_met), deferred.end());
    }
    ListedChanges changes(&context_, &statement_, &write_.plan.ranges);
    changes.AddLeftOut(*result);
    co_return co_await changes.Run(result->mutable_counts());
  }

  // Below feature level 21, shards do not refuse the next page after a rename.
  absl::Status CheckName() const {
    const auto map = context_.Map();
    const routing::CollectionRoutes* const routes = map->FindCollection(context_.collection->id);
    if (context_.needed_name.empty() || routes == nullptr || routes->name == context_.needed_name)
      return absl::OkStatus();
    return CollectionHasLeft();
  }

  void FillPage(const std::deque<WalkPiece>& pieces, size_t most, ShardWrite* page) const {
    const WalkPiece& first = pieces.front();
    page->request.set_durable(v1::MAJORITY);
    // When the statement began, no match lay in the range of arrays. It may put some there itself.
    if (has_begun_ || write_.plan.ranges.front().min.empty()) page->scope.omits_arrays = false;
    v1::WriteStatement& statement = *page->request.add_statements() = statement_;
    routing::ToProto(first.range, statement.mutable_range());
    statement.mutable_progress()->set_resume(first.resume);
    if (first.filter != nullptr) SetFilter(*first.filter, &statement);
    // The shard checks a transaction's unique values range by range. Only in such a collection can two ranges have the same.
    if (context_.in_transaction() && context_.collection->unsharded) return;
    const auto map = context_.Map();
    const routing::ChunkRoute* const owner = map->Find(context_.collection->id, first.range.min);
    for (size_t i = 1; owner != nullptr && i < std::min(most, pieces.size()); ++i) {
      const WalkPiece& piece = pieces[i];
      const routing::ChunkRoute* const chunk = map->Find(context_.collection->id, piece.range.min);
      if (chunk == nullptr || chunk->shard != owner->shard || !chunk->range.Contains(piece.range) ||
          piece.filter != first.filter || !piece.resume.empty())
        break;
      page->AddOther(*chunk, piece.range);
    }
  }

  absl::Status TakePage(const v1::WriteResult& result, Walk* walk) {
    AddCountsOfPage(result.counts(), &walk->counts);
    for (int i = std::min(result.ranges_size(), static_cast<int>(walk->left.size())) - 1; i >= 0; --i) {
      const v1::RangeProgress& progress = result.ranges(i);
      if (!progress.done() && progress.resume().empty()) continue;
      has_begun_ = true;
      if (progress.done()) {
        walk->left.erase(walk->left.begin() + i);
      } else if (!ResumeAfter(progress.resume(), &walk->left[static_cast<size_t>(i)])) {
        return Internal("the shard's resume key is outside the requested range");
      }
    }
    return rpc::StatusOfPart(result);
  }

  const WriteContext& context_;
  const Write& write_;
  v1::WriteStatement statement_;  // as the pages have it
  const MonotonicTime answer_by_;
  std::set<std::string> met_ids_;  // only if may_meet_again(); such walks take turns
  std::atomic<bool> has_begun_ = false;
  std::atomic<bool> has_failed_ = false;
};

// For a statement that begins with its first range. It may have run before a resharding.
Task<> CountEarlierDeletions(const WriteContext& context, const Write& write, StatementProgress* progress) {
  if (write.statement.kind() != v1::WriteStatement::DELETE || context.in_transaction() || context.session.empty())
    co_return absl::OkStatus();
  const v1::RetryId id = context.RetryOf(write.statement);
  TERRANE_CO_ASSIGN_OR_RETURN(const int64_t deleted, co_await DeletedBeforeResharding(context, id));
  progress->counts.set_deleted(deleted);
  co_return absl::OkStatus();
}

}  // namespace

Task<WriteOutcome> ChangeAllMatches(const WriteContext& context, const Write& write) {
  const WallTime began = context.clock().Wall();
  Sweep sweep(context, write, began, MonotonicTime::max());
  StatementProgress progress;
  progress.left = PiecesOf(write.plan);
  WriteOutcome outcome;
  outcome.status = co_await CountEarlierDeletions(context, write, &progress);
  if (!outcome.status.ok()) co_return outcome;
  auto listed = co_await ListInOrderOfRead(context, write, began);
  if (!listed.ok()) {
    outcome.status = listed.status();
  } else if (std::optional<std::vector<v1::ListedMatch>>& matches = *listed) {
    outcome.status = co_await sweep.RunListed(*std::move(matches), &progress);
  } else {
    outcome.status = co_await sweep.Run(&progress);
  }
  outcome.counts = std::move(progress.counts);
  outcome.has_begun = sweep.has_begun();
  co_return outcome;
}

Task<WriteOutcome> ChangeSomeMatches(WriteContext context, Write write, const WriteList::Step& step,
                                     MonotonicTime answer_by, std::string* resume_token) {
  const OpenCollection& collection = *context.collection;
  const WallTime now = context.clock().Wall();
  absl::StatusOr<StatementProgress> progress =
      StatementProgress{context.RetryOf(write.statement), write.statement.now_ms(), now, PiecesOf(write.plan)};
  if (!step.resume_token.empty()) {
    progress = IsTokenOf(step.resume_token, collection.replaces)
                   ? RestartStatement(step.resume_token, write, now)
                   : ResumeStatement(step.resume_token, collection.id, write, step.first_use, now);
  }
  WriteOutcome outcome{progress.status()};
  if (!progress.ok()) co_return outcome;
  context.session = progress->retry.session();
  write.statement.set_number(progress->retry.statement());
  write.statement.set_now_ms(progress->now_ms);

  if (step.resume_token.empty() || IsTokenOf(step.resume_token, collection.replaces))
    outcome.status = co_await CountEarlierDeletions(context, write, &*progress);
  if (!outcome.status.ok()) co_return outcome;
  Sweep sweep(context, write, progress->began, answer_by);
  outcome.status = co_await sweep.Run(&*progress);
  // In a transaction, the next step would meet only an aborted one.
  const bool aborts = absl::IsInvalidArgument(outcome.status) && context.in_transaction();
  if (progress->failed && sweep.has_begun() && !aborts) outcome.status = absl::OkStatus();
  if (outcome.status.ok() && !progress->left.empty())
    *resume_token = TokenOf(collection.id, write, *progress, context.clock().Wall());
  outcome.counts = std::move(progress->counts);
  co_return outcome;
}

}  // namespace terrane::proxy
