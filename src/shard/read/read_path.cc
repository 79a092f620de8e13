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

void ReadPath::Begin(const CallState& call, const v1::Route* route, KeyRange range, const Routes* others,
                     const v1::ReadOptions& read, std::span<const CopyId> copies, OnView then) {
  if (call.statement != nullptr) return LookInTransaction(call, route, range, copies, std::move(then));
  if (read.mode() != v1::FOLLOWER && core_->applier->locks().Any()) {
    std::vector<CopyRange> ranges = {{CopyId(route->copy_id()), range}};
    for (int i = 0; others != nullptr && i < others->size(); ++i)
      ranges.emplace_back(CopyId(others->Get(i).copy_id()), FromProto(others->Get(i).range()));
    const auto later = [=, this](const absl::Status& status) {
      status.ok() ? LookAfterEarlyWrites(call, route, range, read, copies, then) : then(status);
    };
    if (core_->transactions->AwaitOrderedWrites(std::move(ranges), later)) return;
  }
  LookAfterEarlyWrites(call, route, std::move(range), read, copies, std::move(then));
}

void ReadPath::LookAfterEarlyWrites(const CallState& call, const v1::Route* route, KeyRange range,
                                    const v1::ReadOptions& read, std::span<const CopyId> copies, OnView then) {
  if (!core_->early_writes->Any()) return Look(call, route, std::move(range), read, copies, std::move(then));
  // Clients must see their writes that were answered early, so wait until those are applied. Only a leader has
  // any. It also gets the reads of mode FOLLOWER if there is no other replica.
  core_->early_writes->WhenEnded([this, call, route, range = std::move(range), read, copies, then = std::move(then)] {
    if (core_->executor->Post([=, this] { Look(call, route, range, read, copies, then); })) return;
    then(Unavailable("the server is overloaded or stopping"));
  });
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
  if (current && call.statement == nullptr && !core_->applier->locks().Any()) {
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
  OnView then = [this, request, response, copy, statement = call.statement,
                 done = std::move(done)](absl::StatusOr<View> view) {
    if (view.ok()) view = AsSeenBy(statement, copy, *std::move(view));
    done(view.ok() ? ReadOne(*view, *request, response) : view.status());
  };
  Begin(call, &request->route(), RangeOfKey(key), nullptr, request->read(), {}, std::move(then));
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

void ReadPath::BeginRanges(const CallState& call, const v1::Route* route, const Routes* others,
                           const v1::ReadOptions& read, SearchRequest wanted, DoneCallback done, Page page) {
  struct Begun {
    SearchRequest wanted;
    std::vector<CopyId> copies;
    std::vector<std::pair<size_t, RequestRoute>> owned;  // of the other ranges
  };
  const auto begun = std::make_shared<Begun>(Begun{std::move(wanted), {CopyId(route->copy_id())}});
  if (others != nullptr) {
    begun->wanted.ranges.reserve(1 + static_cast<size_t>(others->size()));
    begun->owned.reserve(static_cast<size_t>(others->size()));
  }
  const bool like_write = call.statement != nullptr;  // see LookInTransaction
  const auto before = core_->applier->View();
  for (int i = 0; others != nullptr && i < others->size(); ++i) {
    const v1::Route& other = others->Get(i);
    const RequestRoute right{CollectionId(route->collection_id()), CopyId(other.copy_id()), Token(other.token()),
                             route->frozen()};
    const KeyRange& keys = begun->wanted.ranges.emplace_back(SearchedRange{right.copy, FromProto(other.range())}).keys;
    if (keys.Empty() || !before->Check(right, keys, like_write).serves()) continue;
    if (core_->counts->load.Wants()) core_->counts->load.Add(right.copy, keys.min, keys == RangeOfKey(keys.min));
    begun->owned.emplace_back(i + 1, right);
    if (begun->copies.back() != right.copy) begun->copies.push_back(right.copy);
  }
  if (read.mode() != v1::FOLLOWER && !like_write) begun->wanted.index_changes = core_->applier->IndexChanges();
  auto search = [=, this, page = std::move(page)](const View& stored) -> absl::Status {
    SearchedRanges& ranges = begun->wanted.ranges;
    TERRANE_ASSIGN_OR_RETURN(ranges[0].view, AsSeenBy(call.statement, ranges[0].copy, stored));
    const auto after = core_->applier->View();  // as in ViewOf
    for (const auto& [i, right] : begun->owned) {
      if (after != before && !after->Check(right, ranges[i].keys, like_write).serves()) continue;
      TERRANE_ASSIGN_OR_RETURN(ranges[i].view, AsSeenBy(call.statement, right.copy, stored));
    }
    return page(std::move(begun->wanted));
  };
  Begin(call, route, begun->wanted.ranges[0].keys, others, read, begun->copies,
        [search = std::move(search), done = std::move(done)](const absl::StatusOr<View>& view) {
          done(view.ok() ? search(*view) : view.status());
        });
}

}  // namespace terrane::shard
