#include "proxy/write/first_match.h"

#include <tuple>
#include <utility>

#include "cluster/routing/write_options.h"
#include "common/base/mutex.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "net/rpc/status.h"
#include "proxy/read/query_plan.h"
#include "proxy/read/search.h"
#include "proxy/route/key_order.h"
#include "proxy/route/too_old.h"
#include "proxy/transaction/transaction.h"
#include "proxy/write/match_queues.h"

namespace terrane::proxy {
namespace {

using FirstMatch = v1::ShardFindFirstResponse;

// The first match among the answers so far.
struct BestMatch {
  Mutex mutex;
  FirstMatch first ABSL_GUARDED_BY(mutex);
};

bool Precedes(const FirstMatch& a, const FirstMatch& b, bool ties_by_id) {
  if (!a.has_first() || !b.has_first()) return a.has_first();
  if (a.changed() || b.changed()) return a.changed();
  // An index that is being built or dropped may give its order only on some shards.
  if (a.order() != b.order()) return a.order() > b.order();
  if (ties_by_id) return std::tie(a.sort_key(), a.first().id()) < std::tie(b.sort_key(), b.first().id());
  return std::tie(a.sort_key(), a.first().shard_key(), a.first().id()) <
         std::tie(b.sort_key(), b.first().shard_key(), b.first().id());
}

// Returns the first match of all pieces, or what an earlier attempt has changed. In key order, the shards of later keys are
// not waited for, unless it is a round of an attempt. Older shards answer kInvalidArgument to that order.
Task<absl::StatusOr<FirstMatch>> FindFirst(const WriteContext& context, v1::ShardFindFirstRequest request,
                                           std::deque<WalkPiece> pieces, Attempt* attempt = nullptr,
                                           std::shared_ptr<Moment> moment = nullptr) {
  const bool asks_all = attempt != nullptr || request.sort() != document::Builder().Finish();
  if (attempt != nullptr) {
    request.set_attempt(attempt->name());
    attempt->BeginRound(context.clock().Now());
  }
  BestMatch best;
  const auto take = [&](FirstMatch& page) {
    const MutexLock lock(best.mutex);
    if (attempt != nullptr) attempt->Note(page.attempt(), context.clock().Now());
    if (Precedes(page, best.first, context.collection->pattern.is_spread())) best.first.Swap(&page);
  };
  const auto is_known = [&](const WalkPage& page) {
    const MutexLock lock(best.mutex);
    if (!page.rest || asks_all || !best.first.has_first()) return false;
    return best.first.changed() ||
           (best.first.order().empty() && best.first.first().shard_key() < page.rest->range.min);
  };
  TERRANE_CO_RETURN_IF_ERROR(
      co_await WalkMatches(context, std::move(request), std::move(pieces), take, is_known, std::move(moment)));
  best.mutex.AssumeHeld();
  co_return std::move(best.first);
}

KeyRange KeysOfOne(const std::string& shard_key) {
  return {shard_key, document::PrefixEnd(shard_key)};
}

// Tries the pieces one after the other, until one has a match.
Task<Counts> ChangeFirstOf(const WriteContext& context, v1::WriteStatement statement, std::deque<WalkPiece> pieces) {
  pieces = FitToChunks(*context.Map(), context.collection->id, std::move(pieces));
  while (!pieces.empty()) {
    routing::ToProto(pieces.front().range, statement.mutable_range());
    if (pieces.front().filter != nullptr) SetFilter(*pieces.front().filter, &statement);
    std::optional<Counts> counts = co_await SendAlone(context, statement);
    // Tickets are for one write. A late copy of it would otherwise pass beside the next one.
    if (statement.has_tickets()) co_return std::move(counts).value_or(v1::RetryRecord());
    if (!counts) {
      pieces = FitToChunks(*context.Map(), context.collection->id, std::move(pieces));
      continue;
    }
    if (!counts->ok() || (*counts)->matched() + (*counts)->deleted() > 0) co_return *std::move(counts);
    pieces.pop_front();
  }
  co_return v1::RetryRecord();
}

// Changes what FindFirst has found, or nothing if another write has changed it since.
Task<Counts> ChangeFound(const WriteContext& context, Write write, const FirstMatch& found) {
  const std::string& key = found.first().shard_key();
  if (!write.statement.sort().empty()) {
    write.plan.id = found.first().id();
    write.statement.set_sort_key(found.sort_key());
    write.statement.clear_progress();
    write.AimAt(key);
    std::optional<Counts> counts = co_await SendAlone(context, write.statement);
    co_return *std::move(counts);
  }
  // The rest of its chunk too, so that a write that comes too late takes the next match.
  std::deque<WalkPiece> rest = {{KeysOfOne(key), "", nullptr}};
  const auto map = context.Map();
  if (const auto* const chunk = map->Find(context.collection->id, key); chunk != nullptr && !found.changed()) {
    const std::vector<KeyRange>& ranges = write.plan.ranges;
    rest[0].range = chunk->range.Intersect({found.order().empty() ? key : ranges.front().min, ranges.back().max});
  }
  co_return co_await ChangeFirstOf(context, std::move(write.statement), std::move(rest));
}

// If one chunk has all matches, its shard searches and writes in one request. nullopt: the write needs rounds.
Task<std::optional<Counts>> ChangeInOneChunk(const WriteContext& context, const Write& write, const Attempt& attempt) {
  const std::vector<KeyRange>& ranges = write.plan.ranges;
  if (write.statement.upsert() || ranges.size() != 1 || !context.collection->pattern.IsNaturalOrder(ranges))
    co_return std::nullopt;
  const auto map = context.Map();
  const routing::ChunkRoute* const chunk = map->Find(context.collection->id, ranges[0].min);
  if (chunk == nullptr || !chunk->range.Contains(ranges[0])) co_return std::nullopt;
  v1::WriteStatement statement = write.statement;
  statement.mutable_progress()->Clear();
  routing::ToProto(ranges[0], statement.mutable_range());
  statement.set_attempt(attempt.name());
  std::optional<Counts> counts = co_await SendAlone(context, statement);
  if (counts && rpc::ReasonOf(counts->status()) == v1::ErrorDetail::RECORDS_ELSEWHERE) co_return std::nullopt;
  co_return counts;
}

// It matches no document.
v1::ShardFindFirstRequest SearchForRecord(const WriteContext& context, int64_t number) {
  using document::Builder;
  Write search;
  v1::WriteStatement& nothing = search.statement;
  nothing.set_number(number);
  nothing.set_filter(Builder()
                         .Append(context.collection->pattern.visible_paths().front(),
                                 Builder().Append("$in", document::ArrayBuilder()))
                         .Finish());
  nothing.set_sort(Builder().Append("_id", 1).Finish());
  return SearchOfWrite(context, search);
}

// One round of the attempt. All shards answer for the same moment, so a match cannot pass between them.
Task<absl::StatusOr<FirstMatch>> FindFirstAtMoment(const WriteContext& context, const Write& write, Attempt* attempt) {
  constexpr int kMostTickets = 256;
  const std::shared_ptr<Moment> moment = MomentFor(context, {});
  while (true) {
    absl::StatusOr<FirstMatch> found =
        co_await FindFirst(context, SearchOfWrite(context, write), PiecesOf(write.plan), attempt, moment);
    if (IsMomentPassed(found.status())) {
      co_await Callback<bool>([&](auto then) { moment->Advance(then); });
      continue;
    }
    // Another attempt may have inserted its document outside of the filter's keys.
    const bool has_all_keys = write.plan.ranges.size() == 1 && write.plan.ranges[0] == KeyRange();
    if (attempt->answers() > kMostTickets || (write.statement.upsert() && !has_all_keys)) attempt->DiscardRound();
    co_return found;
  }
}

}  // namespace

Attempt NewAttempt(const WriteContext& context) {
  return Attempt(NameOf(context.environment->session->Take(1)) | 1U);
}

Task<AloneResult> ChangeFirstMatchAlone(const WriteContext& context, Write write, Attempt* attempt) {
  std::optional<Counts> at_once = co_await ChangeInOneChunk(context, write, *attempt);
  if (at_once) co_return AloneResult{*std::move(at_once)};
  MatchQueues::Place place(context.environment->match_queues, context.collection->id, write.statement);
  for (bool has_lost = false;; has_lost = true) {
    co_await place.AwaitTurn(has_lost);
    const absl::StatusOr<FirstMatch> found = co_await FindFirstAtMoment(context, write, attempt);
    if (!found.ok()) co_return AloneResult{found.status()};
    if (found->changed()) co_return AloneResult{v1::RetryRecord(), found->first().shard_key()};
    const bool may_write = found->has_first() || write.statement.upsert();
    if (may_write ? !attempt->is_alone() : attempt->meets_write()) {
      const absl::StatusOr<std::string> key = co_await FindRetryRecord(context, write.statement, attempt);
      if (!key.ok()) co_return AloneResult{key.status()};
      if (!key->empty()) co_return AloneResult{v1::RetryRecord(), *key};
    }
    if (!found->has_first()) co_return AloneResult{v1::RetryRecord()};
    Write change = write;
    change.statement.set_upsert(false);
    change.statement.mutable_progress()->Clear();
    *change.statement.mutable_tickets() = attempt->TakeTickets(context.RetryOf(write.statement));
    Counts counts = co_await ChangeFound(context, std::move(change), *found);
    if (!counts.ok() || counts->matched() + counts->deleted() + counts->inserted() > 0)
      co_return AloneResult{std::move(counts)};
  }
}

v1::ShardFindFirstRequest SearchOfWrite(const WriteContext& context, const Write& write) {
  const v1::WriteStatement& statement = write.statement;
  v1::ShardFindFirstRequest request;
  request.set_filter(routing::FilterWithOptions(statement));
  request.set_sort(statement.sort().empty() ? document::Builder().Finish() : statement.sort());
  // Each shard may get another part of the filter, and would choose another index for it.
  if (statement.sort().empty()) request.set_order(PreferredOrder(*context.collection, statement.search(), write.plan));
  *request.mutable_retry() = context.RetryOf(statement);
  request.set_now_ms(statement.now_ms());
  *request.mutable_search() = statement.search();
  return request;
}

Task<> WalkMatches(const WriteContext& context, v1::ShardFindFirstRequest request, std::deque<WalkPiece> pieces,
                   std::function<void(v1::ShardFindFirstResponse&)> take,
                   std::function<bool(const WalkPage&)> has_enough, std::shared_ptr<Moment> moment) {
  Walk::Settings settings{context.environment->calls, context.Scope(), [&context] { return context.NextDeadline(); }};
  settings.follows_keys = moment != nullptr;
  settings.scope.moment = std::move(moment);
  const auto walk =
      WalkInKeyOrder(std::move(settings), std::move(pieces), kFindFirst, std::move(request), std::move(take));
  for (bool goes_on = true; goes_on;) {
    TERRANE_CO_ASSIGN_OR_RETURN(const WalkPage page, co_await walk->Next());
    goes_on = !page.is_last && !has_enough(page);
  }
  walk->Stop();
  co_return absl::OkStatus();
}

Task<Counts> ChangeFirstMatch(const WriteContext& context, Write write) {
  write.statement.mutable_progress()->Clear();  // of a search in a chunk that has been split since
  std::deque<WalkPiece> pieces = PiecesOf(write.plan);
  // In the new order of the keys, it could meet another match before the record of its earlier attempt.
  if (!write.plan.id && !context.in_transaction() &&
      context.environment->catalog->Frozen(*context.collection) != nullptr) {
    TERRANE_CO_ASSIGN_OR_RETURN(const std::string key, co_await FindRetryRecord(context, write.statement));
    if (!key.empty()) pieces = {{KeysOfOne(key), "", nullptr}};
  }
  const bool sorts = !write.statement.sort().empty();
  while (true) {
    const absl::StatusOr<FirstMatch> found = co_await FindFirst(context, SearchOfWrite(context, write), pieces);
    // An older shard does not know the order of the keys.
    if (!sorts && (absl::IsInvalidArgument(found.status()) || absl::IsUnimplemented(found.status())))
      co_return co_await ChangeFirstOf(context, write.statement, pieces);
    if (!found.ok()) co_return NameTooOldShard(found.status(), "find-and-modify with a sort order");
    if (!found->has_first()) co_return v1::RetryRecord();
    Counts counts = co_await ChangeFound(context, write, *found);
    if (!counts.ok() || counts->matched() + counts->deleted() > 0 || found->changed()) co_return counts;
  }
}

Task<absl::StatusOr<std::string>> FindRetryRecord(const WriteContext& context, const v1::WriteStatement& statement,
                                                  Attempt* attempt) {
  const CallEnvironment& calls = *context.environment->calls;
  const std::deque<WalkPiece> everywhere(1);
  const MonotonicTime give_up = context.NextDeadline();
  rpc::Backoff backoff(calls.retries);
  // After a new leader or owner, or another attempt, it needs up to so many rounds in a row. The pause leaves them to the other one.
  constexpr int kRoundsAtOnce = 3;
  for (int round = 1;; ++round) {
    TERRANE_CO_ASSIGN_OR_RETURN(
        const FirstMatch found,
        co_await FindFirst(context, SearchForRecord(context, statement.number()), everywhere, attempt));
    if (found.has_first() || attempt == nullptr || attempt->is_alone()) co_return found.first().shard_key();
    if (round % kRoundsAtOnce != 0) continue;
    const std::optional<std::chrono::nanoseconds> pause = backoff.Next(context.clock().Now(), give_up);
    if (!pause || calls.in_flight->ended()) {
      co_return rpc::WithReason(Unavailable("another attempt of the write has not ended in time"),
                                v1::ErrorDetail::OUTCOME_UNKNOWN);
    }
    co_await Callback<bool>([&](auto then) { calls.timer->After(*pause, [then] { then(true); }); });
  }
}

Task<absl::StatusOr<bool>> HaveRetryRecords(const WriteContext& context, int64_t first, int64_t last) {
  v1::ShardFindFirstRequest request = SearchForRecord(context, first);
  request.set_later_statements(static_cast<int32_t>(last - first));
  const std::deque<WalkPiece> everywhere(1);
  TERRANE_CO_ASSIGN_OR_RETURN(const FirstMatch found, co_await FindFirst(context, std::move(request), everywhere));
  co_return found.has_first();
}

}  // namespace terrane::proxy
