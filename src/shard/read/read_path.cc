#include "shard/read/read_path.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

#include "common/crc32c.h"
#include "common/status.h"
#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/projection.h"
#include "ownership/convert.h"
#include "ownership/state_records.h"
#include "rpc/status.h"
#include "shard/read/candidates.h"
#include "shard/read/page_time.h"
#include "shard/read/request_query.h"
#include "shard/request_gate.h"
#include "shard/transaction/transaction_statement.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr int64_t kDefaultPageBytes = 1 << 20;
// For the documents of a page. One more document may exceed it; the answer then still fits into a message.
constexpr int64_t kMaxPageBytes = 32 << 20;
// A page ends after reading this much, even if it has found little. So each call ends in time, and other requests get
// their turn.
constexpr int64_t kMaxReadBytes = 64 << 20;
// A search that visits more than this goes to a worker, so that it does not delay the other requests of its thread.
constexpr int64_t kFewDocuments = 64;
constexpr int64_t kFewBytes = 256 << 10;
constexpr std::chrono::milliseconds kDefaultStaleness{10'000};
constexpr std::chrono::milliseconds kGreatestStaleness{std::chrono::hours(24 * 365)};  // fits an int64 as nanoseconds

// $rand gives other numbers in each page of a search, but the same ones when a page is repeated.
uint64_t SeedOf(const v1::ShardScanRequest& request) {
  const std::hash<std::string_view> hash;
  return hash(request.range().min()) ^ hash(request.resume()) ^ static_cast<uint64_t>(request.now_ms());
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

void ReadPath::Begin(const CallState& call, const v1::Route* route, KeyRange range, const v1::ReadOptions& read,
                     std::function<void(absl::StatusOr<View>)> then) {
  if (call.statement != nullptr) return LookInTransaction(call, route, range, std::move(then));
  if (read.mode() == v1::FOLLOWER || !core_->early_writes->Any())
    return Look(call, route, std::move(range), read, std::move(then));
  // Clients must see their writes that were answered early, so wait until those are applied.
  core_->early_writes->WhenEnded([this, call, route, range = std::move(range), read, then = std::move(then)] {
    if (core_->executor->Post([=, this] { Look(call, route, range, read, then); })) return;
    then(Unavailable("the server is overloaded or stopping"));
  });
}

void ReadPath::LookInTransaction(const CallState& call, const v1::Route* route, const KeyRange& range,
                                 std::function<void(absl::StatusOr<View>)> then) {
  Look(call, route, range, v1::ReadOptions::default_instance(),
       [this, statement = call.statement, route, range, then = std::move(then)](absl::StatusOr<View> view) {
         if (!view.ok()) return then(view.status());
         // The new owner takes over the time of the write fence, and no later one. So a snapshot waits there like a write.
         if (absl::Status fenced = CheckRange(*core_, *route, range, /*write=*/true); !fenced.ok()) return then(fenced);
         then(statement->Overlay(*std::move(view), CopyId(route->copy_id())));
       });
}

// A reference only keeps a whole copy from being removed. A part that has moved away may be removed at once. So check
// the ownership again after taking the view.
absl::StatusOr<ReadPath::View> ReadPath::ViewOf(const CallState& call, const v1::Route& route, const KeyRange& range,
                                                storage::CopyReferences held) const {
  View view = core_->store->View(std::move(held), call.reach());
  TERRANE_RETURN_IF_ERROR(CheckRange(*core_, route, range, false));
  return view;
}

void ReadPath::Look(const CallState& call, const v1::Route* route, KeyRange range, const v1::ReadOptions& read,
                    std::function<void(absl::StatusOr<View>)> then) {
  if (absl::Status status = call.Check(*core_->clock); !status.ok()) return then(status);
  if (absl::Status status = MayRead(read); !status.ok()) return then(status);
  core_->counts->reads.fetch_add(1, std::memory_order_relaxed);
  auto references = core_->store->Reference(CopyId(route->copy_id()));
  if (absl::Status status = CheckRange(*core_, *route, range, false); !status.ok()) return then(status);
  if (!references.ok()) return then(Unavailable("the copy is being removed"));
  if (read.mode() != v1::LINEARIZABLE) return then(ViewOf(call, *route, range, *std::move(references)));
  const auto term = core_->proposer->ServingTerm();
  if (!term.ok()) return then(term.status());
  replication::ReplicatedLog* log = core_->proposer->log();
  if (log->HasLease() && log->Leader().term == *term) return then(ViewOf(call, *route, range, *std::move(references)));
  auto held = std::make_shared<storage::CopyReferences>(*std::move(references));
  log->ReadIndex([this, call, held, route, range, then](absl::Status status) {
    if (!status.ok()) return then(status);
    auto go_on = [this, call, held, route, range, then] {
      if (absl::Status status = call.Check(*core_->clock); !status.ok()) return then(status);
      // ReadIndex may have waited for a fence that this replica had not applied, so ViewOf checks the ownership again.
      then(ViewOf(call, *route, range, std::move(*held)));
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
  const auto read = current && call.statement == nullptr ? &ReadPath::Look : &ReadPath::Begin;
  (this->*read)(call, &request->route(), RangeOfKey(key), request->read(),
                [this, request, response, done = std::move(done)](absl::StatusOr<View> view) {
                  done(view.ok() ? ReadOne(*view, *request, response) : view.status());
                });
}

absl::Status ReadPath::ReadOne(const View& view, const v1::ShardGetRequest& request, v1::ShardGetResponse* response) {
  TERRANE_ASSIGN_OR_RETURN(const document::Projection projection,
                           ParseProjection(request.projection(), request.now_ms()));
  TERRANE_ASSIGN_OR_RETURN(
      auto found, view->GetDocument(CopyId(request.route().copy_id()), request.key().shard_key(), request.key().id()));
  if (!found) return absl::OkStatus();
  const bool everything = request.filter().empty();
  if (!everything || !projection.keeps_everything()) {
    TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, ParseFilter(request.filter(), request.now_ms()));
    if (!everything && !filter.Matches(*found)) return absl::OkStatus();
    if (!projection.keeps_everything()) {
      document::Evaluation evaluation(request.now_ms(), static_cast<uint64_t>(request.now_ms()));
      TERRANE_ASSIGN_OR_RETURN(found, Project(projection, *found, filter, &evaluation));
    }
  }
  response->set_found(true);
  response->set_document(*std::move(found));
  return absl::OkStatus();
}

// A page of a scan while it is made. It can cover several chunks.
struct ReadPath::ScanPage {
  const v1::ShardScanRequest* request;
  v1::ShardScanResponse* response;
  document::Filter filter;
  document::Projection projection;
  document::Evaluation evaluation;
  PageTime time;
  int64_t bytes = 0;    // of the documents in the answer
  int64_t scanned = 0;  // bytes
  SearchMemory memory;
};

void ReadPath::Scan(const CallState& call, const v1::ShardScanRequest* request, v1::ShardScanResponse* response,
                    DoneCallback done) {
  if (request->limit() < 0 || request->skip() < 0 || request->page_bytes() < 0) {
    return done(InvalidArgument("limit, skip and page_bytes must not be negative"));
  }
  auto range = RequestedRange(request->route(), request->has_range() ? &request->range() : nullptr, request->resume());
  if (!range.ok()) return done(range.status());
  auto filter = ParseFilter(request->filter(), request->now_ms());
  if (!filter.ok()) return done(filter.status());
  auto projection = ParseProjection(request->projection(), request->now_ms());
  if (!projection.ok()) return done(projection.status());
  core_->counts->samples.Offer(*request);
  const std::shared_ptr<ScanPage> page(new ScanPage{request, response, *std::move(filter), *std::move(projection),
                                                    document::Evaluation(request->now_ms(), SeedOf(*request)),
                                                    PageTime(call, core_->clock)});
  if (request->read().mode() != v1::FOLLOWER && call.statement == nullptr)
    page->memory.index_changes = core_->applier->IndexChanges();
  ScanChunk(call, &request->route(), *std::move(range), page, std::move(done));
}

void ReadPath::ScanChunk(const CallState& call, const v1::Route* route, KeyRange range, std::shared_ptr<ScanPage> page,
                         DoneCallback done) {
  Begin(call, route, range, page->request->read(),
        [this, call, route, range, page, done = std::move(done)](const absl::StatusOr<View>& view) mutable {
          const v1::ShardScanRequest& request = *page->request;
          v1::ShardScanResponse* const response = page->response;
          const bool is_first = route == &request.route();
          if (!view.ok()) return done(is_first ? view.status() : absl::OkStatus());
          if (!is_first) response->set_next_begun(response->next_begun() + 1);
          const absl::StatusOr<bool> has_room = AddToPage(call, *view, *route, range, page.get());
          if (!has_room.ok() || !*has_room || response->next_begun() == request.next_size()) {
            return done(has_room.status());
          }
          const v1::Route* const next = &request.next(response->next_begun());
          ScanChunk(call, next, FromProto(next->range()), page, std::move(done));
        });
}

absl::StatusOr<bool> ReadPath::AddToPage(const CallState& call, const View& view, const v1::Route& route,
                                         const KeyRange& range, ScanPage* page) {
  const v1::ShardScanRequest& request = *page->request;
  v1::ShardScanResponse* const response = page->response;
  const std::string_view resume = response->next_begun() == 0 ? std::string_view(request.resume()) : "";
  TERRANE_ASSIGN_OR_RETURN(auto cursor, CandidatesAfter(*core_, *view, CopyId(route.copy_id()), range, page->filter,
                                                        resume, request.hint(), nullptr, &page->memory));
  const int64_t page_bytes =
      request.page_bytes() == 0 ? kDefaultPageBytes : std::min(request.page_bytes(), kMaxPageBytes);
  const bool everything = request.filter().empty();
  for (; cursor->Valid(); cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(page->time.Visit(call));
    const std::string_view document = cursor->document();
    page->scanned += static_cast<int64_t>(document.size());
    if (!call.may_block && (page->time.visited() > kFewDocuments || page->scanned > kFewBytes)) {
      return Aborted("this takes longer");
    }
    if (everything || page->filter.Matches(document)) {
      if (response->skipped() < request.skip()) {
        response->set_skipped(response->skipped() + 1);
      } else {
        std::string* added = response->add_documents();
        TERRANE_ASSIGN_OR_RETURN(*added, Project(page->projection, document, page->filter, &page->evaluation));
        page->bytes += static_cast<int64_t>(added->size());
      }
    }
    const bool limit_reached = request.limit() > 0 && response->documents_size() >= request.limit();
    if (limit_reached || page->bytes >= page_bytes || page->scanned >= kMaxReadBytes || page->time.over()) {
      response->set_resume(EncodeResume(cursor->shard_key(), cursor->id()));
      cursor->Next();
      response->set_done(!cursor->Valid() && cursor->status().ok());
      TERRANE_RETURN_IF_ERROR(cursor->status());
      return false;
    }
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  response->set_done(true);
  return true;
}

std::optional<uint32_t> ReadPath::Replay(const View& view, CopyId copy, const v1::MirroredRead& read) {
  if (read.has_get()) {
    v1::ShardGetRequest request = read.get();
    v1::ShardGetResponse response;
    request.mutable_route()->set_copy_id(copy.value());
    return ReadOne(view, request, &response).ok() ? std::optional(Crc32c(response.document())) : std::nullopt;
  }
  v1::ShardScanRequest request = read.scan();
  v1::ShardScanResponse response;
  request.mutable_route()->set_copy_id(copy.value());
  const auto range = RequestedRange(request.route(), request.has_range() ? &request.range() : nullptr, "");
  auto filter = ParseFilter(request.filter(), request.now_ms());
  auto projection = ParseProjection(request.projection(), request.now_ms());
  if (!range.ok() || !filter.ok() || !projection.ok()) return std::nullopt;
  const CallState call{core_->clock->Now() + std::chrono::milliseconds(50), nullptr};
  ScanPage page{&request,
                &response,
                *std::move(filter),
                *std::move(projection),
                document::Evaluation(request.now_ms(), SeedOf(request)),
                PageTime(call, core_->clock)};
  // Where a page ends for lack of time differs between the shards.
  if (!AddToPage(call, view, request.route(), *range, &page).ok() ||
      (!response.done() && response.documents_size() < request.limit()))
    return std::nullopt;
  uint32_t checksum = 0;
  for (const std::string& document : response.documents()) checksum = Crc32c(document, checksum);
  return checksum;
}

void ReadPath::Count(const CallState& call, const v1::ShardCountRequest* request, v1::ShardCountResponse* response,
                     DoneCallback done) {
  auto range = RequestedRange(request->route(), request->has_range() ? &request->range() : nullptr, request->resume());
  if (!range.ok()) return done(range.status());
  Begin(call, &request->route(), *range, request->read(),
        [this, call, request, response, range = *range, done = std::move(done)](absl::StatusOr<View> view) {
          done(view.ok() ? CountPage(call, *view, range, *request, response) : view.status());
        });
}

absl::Status ReadPath::CountPage(const CallState& call, const View& view, const KeyRange& range,
                                 const v1::ShardCountRequest& request, v1::ShardCountResponse* response) {
  const CopyId copy(request.route().copy_id());
  const bool everything = request.filter().empty();
  if (everything && request.resume().empty() && call.statement == nullptr) {
    // For whole chunks, the running digests contain the number of documents. They come from the same view.
    TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*view, copy));
    int64_t count = 0;
    bool whole = true;
    for (const OwnedChunk* chunk : ownership.OfCopy(copy)) {
      if (!chunk->range.Overlaps(range)) continue;
      whole = whole && range.Contains(chunk->range);
      count += chunk->digest.documents.count;
    }
    if (whole) {
      response->set_count(count);
      response->set_done(true);
      return absl::OkStatus();
    }
  }
  TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, ParseFilter(request.filter(), request.now_ms()));
  TERRANE_ASSIGN_OR_RETURN(auto cursor, CandidatesAfter(*core_, *view, copy, range, filter, request.resume()));
  int64_t scanned = 0;
  PageTime time(call, core_->clock);
  for (; cursor->Valid(); cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(time.Visit(call));
    if (everything || filter.Matches(cursor->document())) response->set_count(response->count() + 1);
    scanned += static_cast<int64_t>(cursor->document().size());
    if (scanned >= kMaxReadBytes || time.over()) {
      response->set_resume(EncodeResume(cursor->shard_key(), cursor->id()));
      return cursor->status();
    }
  }
  response->set_done(true);
  return cursor->status();
}

}  // namespace terrane::shard
