#include "shard/read/read_path.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

#include "common/base/status.h"
#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/projection.h"
#include "migration/ownership/convert.h"
#include "net/rpc/status.h"
#include "shard/read/request_query.h"
#include "shard/request_gate.h"
#include "shard/transaction/transaction_path.h"
#include "shard/transaction/transaction_statement.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::milliseconds kDefaultStaleness{10'000};
constexpr std::chrono::milliseconds kGreatestStaleness{std::chrono::hours(24 * 365)};  // fits an int64 as nanoseconds

// A transaction reads its snapshot.
absl::StatusOr<std::shared_ptr<const storage::ReadView>> AsSeenBy(TransactionStatement* statement, CopyId copy,
                                                                  std::shared_ptr<const storage::ReadView> stored) {
  if (statement == nullptr) return stored;
  return statement->Overlay(std::move(stored), copy);
}

}  // namespace

// Whether this replica may answer, whatever it owns. It must lead or, for FOLLOWER reads, be fresh enough.
absl::Status ReadPath::MayRead(const v1::ReadOptions& read) const {
  if (read.mode() != v1::FOLLOWER) return core_->proposer->ServingTerm().status();
  const replication::ReplicatedLog* log = core_->proposer->log();
  const auto contact = log == nullptr ? std::nullopt : log->LeaderContact();
  const std::chrono::milliseconds bound =
      read.max_staleness_ms() > 0 ? std::min(std::chrono::milliseconds(read.max_staleness_ms()), kGreatestStaleness)
                                  : kDefaultStaleness;
  if (contact && core_->clock->Now() - *contact <= bound) return absl::OkStatus();
  return rpc::WithReason(
      Unavailable("this replica has not been up to date with a leader within ", bound.count(), " ms"),
      v1::ErrorDetail::TOO_STALE);
}

void ReadPath::LookInTransaction(const CallState& call, const v1::Route* route, const KeyRange& range,
                                 std::span<const CopyId> copies, OnView then) {
  Look(call, route, range, v1::ReadOptions::default_instance(), copies,
       [this, route, range, then = std::move(then)](absl::StatusOr<View> view) {
         if (!view.ok()) return then(view.status());
         // The new owner takes over the time of the write fence, and no later one. So a snapshot waits there like a write.
         if (absl::Status fenced = CheckRange(*core_, *route, range, /*write=*/true); !fenced.ok()) return then(fenced);
         then(std::move(view));
       });
}

// A reference only keeps a whole copy from being removed. A part that has moved away may be removed at once. So check
// the ownership again after taking the view.
absl::StatusOr<ReadPath::View> ReadPath::ViewOf(const CallState& call, const v1::Route& route, const KeyRange& range,
                                                storage::CopyReferences held, Use use) const {
  if (use == Use::kOneRead) return core_->store->ViewForOneRead(std::move(held), call.reach());
  View view = core_->store->View(std::move(held), call.reach());
  TERRANE_RETURN_IF_ERROR(CheckRange(*core_, route, range, false));
  return view;
}

void ReadPath::Look(const CallState& call, const v1::Route* route, KeyRange range, const v1::ReadOptions& read,
                    std::span<const CopyId> copies, OnView then, Use use) {
  if (absl::Status status = call.Check(*core_->clock); !status.ok()) return then(status);
  if (absl::Status status = MayRead(read); !status.ok()) return then(status);
  core_->counts->reads.fetch_add(1, std::memory_order_relaxed);
  auto references =
      copies.empty() ? core_->store->Reference(CopyId(route->copy_id())) : core_->store->Reference(copies);
  if (absl::Status status = CheckRange(*core_, *route, range, false); !status.ok()) return then(status);
  if (!references.ok()) return then(Unavailable("the copy is being removed"));
  if (read.mode() != v1::LINEARIZABLE) return then(ViewOf(call, *route, range, *std::move(references), use));
  const auto term = core_->proposer->ServingTerm();
  if (!term.ok()) return then(term.status());
  replication::ReplicatedLog* log = core_->proposer->log();
  if (log->HasLease() && log->Leader().term == *term)
    return then(ViewOf(call, *route, range, *std::move(references), use));
  auto held = std::make_shared<storage::CopyReferences>(*std::move(references));
  log->ReadIndex([this, call, held, route, range, then, use](absl::Status status) {
    if (!status.ok()) return then(status);
    auto go_on = [this, call, held, route, range, then, use] {
      if (absl::Status status = call.Check(*core_->clock); !status.ok()) return then(status);
      // ReadIndex may have waited for a fence that this replica had not applied, so ViewOf checks the ownership again.
      then(ViewOf(call, *route, range, std::move(*held), use));
    };
    if (!core_->executor->Post(go_on)) then(Unavailable("the server is overloaded or stopping"));
  });
}

void ReadPath::Get(const CallState& call, const v1::ShardGetRequest* request, v1::ShardGetResponse* response,
                   DoneCallback done) {
  const std::string_view key = request->key().shard_key();
  core_->counts->samples.Offer(*request);
  // Check this before the ownership. A replica that may not answer can have an outdated ownership, and would send the
  // client to another shard.
  if (absl::Status status = MayRead(request->read()); !status.ok()) return done(status);
  if (absl::Status status = CheckKeys(*core_, request->route(), {&key, 1}, false); !status.ok()) return done(status);
  // Only a write that holds the document's latch may have been answered and not be applied yet.
  const CopyId copy(request->route().copy_id());
  const bool current =
      !core_->early_writes->Any() || !core_->latches->Holds(DocumentLatch(copy, key, request->key().id()));
  const bool names_time = request->route().moment() != 0 || request->read().after_time() != 0;
  if (current && call.statement == nullptr && !names_time && !core_->applier->locks().Any()) {
    OnView read = [this, request, response, key, done = std::move(done)](const absl::StatusOr<View>& view) {
      if (!view.ok()) return done(view.status());
      const absl::Status status = ReadOne(*view, *request, response);
      // As in ViewOf: the chunk may have left, and its documents with it.
      const absl::Status owned = CheckKeys(*core_, request->route(), {&key, 1}, false);
      if (!owned.ok()) response->Clear();
      done(owned.ok() ? status : owned);
    };
    return Look(call, &request->route(), RangeOfKey(key), request->read(), {}, std::move(read), Use::kOneRead);
  }
  const auto read = [this, request, response](const SearchRequest& wanted) {
    return ReadOne(wanted.ranges[0].view, *request, response);
  };
  const auto begun =
      std::make_shared<Begun>(call, &request->route(), ReadMoment(core_, *request, response), read, std::move(done));
  begun->wanted.ranges.push_back({copy, RangeOfKey(key)});
  Begin(begun);
}

absl::Status ReadPath::ReadOne(const View& view, const v1::ShardGetRequest& request, v1::ShardGetResponse* response) {
  const auto collation = document::Collation::OfFilter(request.filter());
  TERRANE_ASSIGN_OR_RETURN(const document::Projection projection,
                           ParseProjection(request.projection(), request.now_ms(), collation));
  TERRANE_ASSIGN_OR_RETURN(
      auto found, view->GetDocument(CopyId(request.route().copy_id()), request.key().shard_key(), request.key().id()));
  if (!found) return absl::OkStatus();
  const bool everything = request.filter().empty();
  if (!everything || !projection.keeps_everything()) {
    TERRANE_ASSIGN_OR_RETURN(document::Filter filter, ParseFilter(request.filter(), request.now_ms()));
    TERRANE_RETURN_IF_ERROR(BindFilter(core_->applier->IndexesOf(CopyId(request.route().copy_id())).get(), &filter));
    TERRANE_ASSIGN_OR_RETURN(const bool matches, filter.Selects(*found));
    if (!matches) return absl::OkStatus();
    if (!projection.keeps_everything()) {
      document::Evaluation evaluation(request.now_ms(), static_cast<uint64_t>(request.now_ms()), collation);
      TERRANE_ASSIGN_OR_RETURN(found, Project(projection, *found, filter, &evaluation));
    }
  }
  response->set_found(true);
  response->set_document(*std::move(found));
  return absl::OkStatus();
}

void ReadPath::AddOthers(const Routes& others, Begun* begun) const {
  if (others.empty()) return;
  begun->wanted.ranges.reserve(1 + static_cast<size_t>(others.size()));
  begun->owned.reserve(static_cast<size_t>(others.size()));
  begun->ownership = core_->applier->View();
  const bool like_write = begun->call.statement != nullptr;  // see LookInTransaction
  for (const v1::Route& other : others) {
    const RequestRoute right{CollectionId(begun->route->collection_id()), CopyId(other.copy_id()), Token(other.token()),
                             begun->route->frozen()};
    const KeyRange& keys = begun->wanted.ranges.emplace_back(SearchedRange{right.copy, FromProto(other.range())}).keys;
    if (keys.Empty() || !MayServe(*core_, begun->ownership->Check(right, keys, like_write))) continue;
    if (core_->counts->load.Wants()) core_->counts->load.Add(right.copy, keys.min, keys == RangeOfKey(keys.min));
    begun->owned.emplace_back(begun->wanted.ranges.size() - 1, right);
    if (begun->copies.back() != right.copy) begun->copies.push_back(right.copy);
  }
}

void ReadPath::Begin(const std::shared_ptr<Begun>& begun) {
  if (begun->call.statement != nullptr) return TakeView(begun);
  const uint64_t time = begun->moment.TimeToPromise();
  if (time == 0 || begun->moment.read().mode() == v1::FOLLOWER) return AwaitEarlyWrites(begun);
  core_->transactions->PromiseTime(time, [this, begun](const absl::Status& promised) {
    if (absl::IsUnavailable(promised)) return begun->done(promised);
    // A wrong clock or an unfinished upgrade does not make the read fail. It still sees each acknowledged write.
    if (!promised.ok()) begun->moment.GiveUpTime();
    AwaitEarlyWrites(begun);
  });
}

// Clients must see their writes that were answered early. Only a leader has any. It also gets the reads of mode FOLLOWER if
// there is no other replica.
void ReadPath::AwaitEarlyWrites(const std::shared_ptr<Begun>& begun) {
  if (!core_->early_writes->Any()) return TakeView(begun);
  core_->early_writes->WhenEnded([this, begun] {
    if (!core_->executor->Post([this, begun] { TakeView(begun); }))
      begun->done(Unavailable("the server is overloaded or stopping"));
  });
}

void ReadPath::TakeView(const std::shared_ptr<Begun>& begun) {
  OnView read = [this, begun](const absl::StatusOr<View>& view) {
    const DoneCallback again = [this, begun](const absl::Status& status) {
      status.ok() ? TakeView(begun) : begun->done(status);
    };
    const absl::StatusOr<bool> has_ended = view.ok() ? ReadView(*view, again, begun.get()) : view.status();
    if (has_ended.value_or(true)) begun->done(has_ended.status());
  };
  const KeyRange& first = begun->wanted.ranges[0].keys;
  if (begun->call.statement != nullptr)
    return LookInTransaction(begun->call, begun->route, first, begun->copies, std::move(read));
  if (begun->moment.read().mode() != v1::FOLLOWER) {
    begun->wanted.index_changes = core_->applier->IndexChanges();
    begun->moment.BeforeView();
  }
  Look(begun->call, begun->route, first, begun->moment.read(), begun->copies, std::move(read));
}

absl::StatusOr<bool> ReadPath::ReadView(const View& stored, const DoneCallback& again, Begun* begun) {
  TransactionStatement* const statement = begun->call.statement;
  SearchedRanges& ranges = begun->wanted.ranges;
  TERRANE_ASSIGN_OR_RETURN(ranges[0].view, AsSeenBy(statement, ranges[0].copy, stored));
  const auto now = begun->owned.empty() ? nullptr : core_->applier->View();  // as in ViewOf
  for (const auto& [i, right] : begun->owned) {
    ranges[i].view = nullptr;
    if (now != begun->ownership && !now->Check(right, ranges[i].keys, statement != nullptr).serves()) continue;
    TERRANE_ASSIGN_OR_RETURN(ranges[i].view, AsSeenBy(statement, right.copy, stored));
  }
  using Verdict = ReadMoment::Verdict;
  TERRANE_ASSIGN_OR_RETURN(const Verdict verdict,
                           statement != nullptr ? Verdict::kRead : begun->moment.Examine(&begun->wanted, again));
  if (verdict == Verdict::kWaits || verdict == Verdict::kTooEarly) return verdict == Verdict::kTooEarly;
  begun->wanted.has_changed = verdict == Verdict::kChanged;
  TERRANE_RETURN_IF_ERROR(begun->page(std::move(begun->wanted)));
  return true;
}

}  // namespace terrane::shard
