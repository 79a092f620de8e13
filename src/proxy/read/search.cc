#include "proxy/read/search.h"

#include <algorithm>
#include <utility>

#include "proxy/read/find_stream.h"
#include "proxy/read/plan_collector.h"
#include "proxy/read/query_plan.h"
#include "proxy/read/resume_token.h"
#include "proxy/read/sorted_order.h"
#include "proxy/route/key_order.h"

namespace terrane::proxy {
namespace {

// For a smaller batch, the shards send no more than it takes, because a client may never ask for the next one.
constexpr int64_t kLeastBatchToReadAhead = 1000;
// Reading less again costs no more than asking whether it has changed.
constexpr int64_t kLeastBytesToConfirm = 16 << 10;

}  // namespace

std::shared_ptr<Moment> MomentFor(const StatementContext& context, const v1::ReadOptions& read) {
  const CallEnvironment& calls = *context.environment->calls;
  const bool has_snapshot = context.caller != nullptr && context.caller->attachment() != nullptr;
  if (has_snapshot || read.mode() == v1::FOLLOWER || context.environment->hybrid == nullptr ||
      calls.table->Get()->feature_level() < kVersion03Level)
    return nullptr;
  return std::make_shared<Moment>(context.environment->hybrid, calls.clock, calls.timer);
}

Task<> AwaitTime(const StatementContext& context, uint64_t time) {
  while (context.environment->hybrid != nullptr) {
    const std::chrono::milliseconds wait = context.environment->hybrid->ObserveClient(time);
    if (wait.count() == 0) break;
    co_await Callback<bool>([&](auto then) { context.environment->calls->timer->After(wait, [then] { then(true); }); });
  }
  co_return absl::OkStatus();
}

Task<absl::StatusOr<WalkPage>> Search::Next(Room room) {
  if (walk_ != nullptr && moment_ != nullptr) TERRANE_CO_RETURN_IF_ERROR(co_await KeepUpWithMoment());
  const std::optional<NamedValue> value = ValueOfSearch();
  const std::optional<RecentHolders::Name> holder = value ? NameOfHolder(*value) : std::nullopt;
  RecentHolders* const holders = context_.environment->recent_holders;
  if (const std::optional<RecentHolders::Place> place = holder ? holders->Find(*holder) : std::nullopt) {
    absl::StatusOr<WalkPage> page = co_await Get(place->shard_key, place->id, query_.filter, /*moment=*/nullptr);
    if (page.ok() && !page->documents.empty()) co_return page;
    holders->Forget(*holder);
    if (!page.ok()) co_return page;
  }
  for (Lookup lookup;;) {
    const bool begins = walk_ == nullptr;
    if (begins && value) {
      const Lookup fruitless = std::move(lookup);
      TERRANE_CO_ASSIGN_OR_RETURN(lookup, co_await LookUpValue(*value));
      if (lookup.is_known && (!lookup.entry || lookup == fruitless)) co_return WalkPage{.is_last = true};
    }
    absl::StatusOr<WalkPage> page;
    if (begins && MayGet() && lookup.is_known) {
      page = co_await Get(lookup.entry->shard_key, lookup.entry->id, query_.filter, moment_);
      if (holder && page.ok() && !page->documents.empty())
        holders->Add(*holder, {lookup.entry->shard_key, lookup.entry->id});
    } else if (begins && MayGet() && query_.keys.full_key() && !query_.is_sorted && !HintsOrder(query_.options)) {
      page = co_await Get(*query_.keys.shard_key, *query_.keys.id, query_.keys.filter, /*moment=*/nullptr);
    } else {
      if (begins) TERRANE_CO_RETURN_IF_ERROR(BeginWalk(lookup, room));
      page = co_await walk_->Next(room);
    }
    if (!page.ok() || page->is_last) EndWalk();
    if (page.ok() && page->no_order && query_.needs_order_of_ids && query_.preferred != BsonOfIdOrder()) {
      query_.preferred = BsonOfIdOrder();
      lookup = {};
      continue;
    }
    if (!page.ok() || page->no_order) co_return page;
    // No index gives the order, so each part would sort all matches again. The shards must give all at once.
    if (page->is_sorted_whole && left_of_walk_ > 0 && place_.token.empty() &&
        (!page->is_last || std::ssize(page->documents) == left_of_walk_)) {
      EndWalk();
      lookup = {};
      sorts_at_once_ = true;
      continue;
    }
    const Moment::State state = moment_ != nullptr ? moment_->state() : Moment::State{.is_over = true};
    if (begins) read_at_ = state;
    // Without a moment, another document may have taken the value between the two reads.
    if (lookup.is_known && state.is_over && page->is_last && page->documents.empty() && count_ == 0) continue;
    Pass(&*page);
    co_return page;
  }
}

// A merge of old and new pages would pass over what was inserted before the place of the new ones. So a long sort moves from
// one moment to the next as a whole. That ends its walk, which must have got further first.
Task<> Search::KeepUpWithMoment() {
  if (is_sorted_whole_) co_return absl::OkStatus();
  if (query_.is_sorted && has_advanced_ && moment_->state().is_over) moment_->Renew();
  if (moment_->state().changes == read_at_.changes) co_return absl::OkStatus();
  bool is_unchanged = false;
  if (left_of_walk_ == 0 && bytes_ahead() >= kLeastBytesToConfirm) {
    TERRANE_CO_ASSIGN_OR_RETURN(is_unchanged, co_await Confirm(place_));
  }
  if (!is_unchanged) EndWalk();
  co_return absl::OkStatus();
}

Task<absl::StatusOr<bool>> Search::Confirm(Place place) {
  if (moment_ == nullptr || is_sorted_whole_) co_return true;
  if (read_at_.time == 0 || query_.gives != Query::Gives::kDocuments) co_return false;
  auto request = RequestFor<v1::ShardCountRequest>(0);
  request.mutable_route()->set_unchanged_since(read_at_.time);
  std::deque<WalkPiece> pieces = PiecesOf(query_.keys);
  if (!query_.is_sorted)
    TERRANE_CO_RETURN_IF_ERROR(ResumeInKeyOrder(place.token, context_.collection->id, &pieces, &request));
  bool has_changed = false;
  const auto walk = WalkInKeyOrder(SettingsFor(place), std::move(pieces), kCount, std::move(request),
                                   [&has_changed](v1::ShardCountResponse& page) { has_changed |= page.count() > 0; });
  for (bool is_last = false; !is_last;) {
    TERRANE_CO_ASSIGN_OR_RETURN(const WalkPage page, co_await walk->Next());
    is_last = page.is_last;
  }
  is_busy_ = is_busy_ || has_changed;
  if (!has_changed) read_at_ = moment_->state();
  co_return !has_changed;
}

void Search::Rewind(Place place) {
  EndWalk();
  place_ = std::move(place);
  is_sorted_whole_ = false;
}

void Search::ReadAnew() {
  if (is_sorted_whole_) return;
  Rewind(place_);
  is_busy_ = true;
}

void Search::EndWalk() {
  if (walk_ != nullptr) std::exchange(walk_, nullptr)->Stop();
}

std::optional<NamedValue> Search::ValueOfSearch() const {
  if (!place_.token.empty() || !query_.hint.empty()) return std::nullopt;
  return ValueToLookUp(context_, query_.keys, query_.options, query_.read);
}

// A transaction that has taken a value over may see two documents with it.
std::optional<RecentHolders::Name> Search::NameOfHolder(const NamedValue& value) const {
  if (walk_ != nullptr || !MayGet() || (context_.caller != nullptr && context_.caller->attachment() != nullptr))
    return std::nullopt;
  return RecentHolders::NameOf(context_.collection->id, value.index->entries(), value.name);
}

Task<absl::StatusOr<Lookup>> Search::LookUpValue(const NamedValue& value) {
  if (moment_ != nullptr) moment_->Choose();
  StatementContext context = context_;
  context.deadline = deadline_();
  co_return co_await LookUp(context, value, query_.read, moment_);
}

// With a resume token, the search may be past the document.
bool Search::MayGet() const {
  return query_.gives == Query::Gives::kDocuments && !query_.is_of_pipeline && place_.token.empty() &&
         place_.skip == 0 && context_.plans == nullptr;
}

Task<absl::StatusOr<WalkPage>> Search::Get(const std::string& shard_key, const std::string& id,
                                           const std::string& filter, std::shared_ptr<Moment> moment) {
  CallScope scope = context_.Scope();
  scope.moment = std::move(moment);
  const auto call = std::make_shared<ShardCall<v1::ShardGetRequest, v1::ShardGetResponse>>(
      context_.environment->calls, std::move(scope), shard_key, /*write=*/false, kGet);
  v1::ShardGetRequest& request = call->request;
  request.mutable_key()->set_shard_key(shard_key);
  request.mutable_key()->set_id(id);
  if (!filter.empty()) request.set_filter(filter);
  if (!query_.projection.empty()) request.set_projection(query_.projection);
  *request.mutable_read() = query_.read;
  request.set_now_ms(query_.keys.now_ms);
  const absl::StatusOr<bool> was_sent = co_await call->Await();
  if (!was_sent.ok()) co_return was_sent.status();
  WalkPage page{.is_last = true, .is_named = true};
  if (!call->response.found()) co_return page;
  std::optional<PackedStrings> found = PackedStrings::OfSized(std::move(*call->response.mutable_document()));
  if (!found) co_return Internal("the shard's answer is no document");
  page.documents = *std::move(found);
  co_return page;
}

template <typename Request>
Request Search::RequestFor(int64_t limit) const {
  Request request;
  if constexpr (requires { request.pipeline(); }) {
    request.set_pipeline(query_.pipeline);
  } else {
    request.set_filter(query_.filter);
    request.set_now_ms(query_.keys.now_ms);
  }
  if constexpr (requires { request.limit(); }) {
    request.set_projection(query_.projection);
    request.set_skip(place_.skip);
    request.set_limit(limit);
    request.set_hint(query_.hint);
  }
  *request.mutable_read() = query_.read;
  *request.mutable_search() = query_.options;
  request.mutable_search()->set_began(0);
  return request;
}

Walk::Settings Search::SettingsFor(const Place& place) const {
  Walk::Settings settings{context_.environment->calls, context_.Scope(), deadline_};
  settings.scope.may_read_frozen = !place.token.empty();
  settings.scope.moment = moment_;
  settings.follows_keys = query_.follows_keys && moment_ != nullptr;
  return settings;
}

absl::Status Search::BeginWalk(const Lookup& lookup, const Room& room) {
  std::optional<FilterPlan> narrowed;
  if (lookup.is_known) lookup.Narrow(&narrowed.emplace(query_.keys));
  const FilterPlan& keys = narrowed ? *narrowed : query_.keys;
  // One more document tells whether another batch follows.
  const bool reads_part = room.documents < (is_busy_ ? INT64_MAX : kLeastBatchToReadAhead) &&
                          (!query_.is_sorted || (is_busy_ && !sorts_at_once_)) &&
                          (place_.limit == 0 || place_.limit > room.documents + 1);
  left_of_walk_ = reads_part ? room.documents + 1 : 0;
  const int64_t limit = reads_part ? left_of_walk_ : place_.limit;
  count_ = 0;
  has_advanced_ = false;
  // The shards may take turns.
  if (place_.skip > 0 && moment_ != nullptr && !context_.collection->unsharded) moment_->Choose();
  if (query_.is_sorted) {
    auto request = RequestFor<v1::ShardSortedRequest>(limit);
    request.set_sort(query_.sort);
    if (query_.order) *request.mutable_order() = *query_.order;
    if (!query_.preferred.empty()) request.mutable_order()->set_fields(query_.preferred);
    request.set_prefers_order(!query_.preferred.empty() &&
                              !(query_.needs_order_of_ids && query_.preferred == BsonOfIdOrder()));
    TERRANE_RETURN_IF_ERROR(ResumeSorted(place_.token, context_.collection->id, &request));
    query_.keys.now_ms = request.now_ms();
    walk_ = WalkInSortOrder(context_, SettingsFor(place_), keys.ranges, std::move(request), note_);
    return absl::OkStatus();
  }
  std::deque<WalkPiece> pieces = PiecesOf(keys);
  const auto walk_by = [&]<typename Request, typename Response>(ShardMethod<Request, Response> method) -> absl::Status {
    auto request = RequestFor<Request>(limit);
    TERRANE_RETURN_IF_ERROR(ResumeInKeyOrder(place_.token, context_.collection->id, &pieces, &request));
    if constexpr (requires { request.now_ms(); }) query_.keys.now_ms = request.now_ms();
    walk_ = WalkInKeyOrder(SettingsFor(place_), std::move(pieces), method, std::move(request), [this](Response& page) {
      if constexpr (requires { page.count(); }) count_ += page.count();
      if constexpr (requires { page.plans(); }) {
        if (context_.plans != nullptr) context_.plans->Add(page.plans());
      }
      if (note_) note_(page.work());
    });
    return absl::OkStatus();
  };
  if (query_.gives == Query::Gives::kDocuments) return walk_by(kScan);
  if (query_.gives == Query::Gives::kCount) return walk_by(kCount);
  // The pipeline has its own filter, so this one is never sent. It lets the ranges of a chunk be requested together.
  const auto shared = std::make_shared<const std::string>();
  for (WalkPiece& piece : pieces) piece.filter = shared;
  return walk_by(kAggregate);
}

// In key order, a page does not say how many documents are still to be skipped, or what was counted before it.
void Search::Pass(WalkPage* page) {
  if (page->is_named || (page->skips && !query_.is_sorted) || query_.gives == Query::Gives::kCount) return;
  is_sorted_whole_ = page->is_sorted_whole && left_of_walk_ == 0;
  const int64_t given = std::ssize(page->documents);
  if (left_of_walk_ > 0 && given > 0) {
    left_of_walk_ -= given;
    if (left_of_walk_ == 0) page->is_last = false;
  }
  if (query_.is_sorted && page->sorted_token.empty()) return;
  place_.token = query_.is_sorted
                     ? std::move(page->sorted_token)
                     : TokenInKeyOrder(context_.collection->id, page->rest, query_.keys.now_ms, page->began);
  place_.skip = page->skip_after_token;
  has_advanced_ = true;
  if (place_.limit > 0) place_.limit -= given;
}

}  // namespace terrane::proxy
