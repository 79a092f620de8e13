#include "proxy/read/sorted_order.h"

#include <algorithm>
#include <cmath>
#include <ranges>

#include "common/base/status.h"
#include "proxy/read/plan_collector.h"
#include "proxy/read/sort_by_key.h"
#include "proxy/read/sorted_parts.h"

namespace terrane::proxy {
namespace {

constexpr int64_t kSortedAnswerBytes = 1 << 20;
constexpr int64_t kBytesAhead = 16 << 20;  // of all parts together
constexpr int64_t kLeastPageBytes = 64 << 10;
// For fewer, a second round costs more than their documents.
constexpr int64_t kLeastSkipByPlaces = 64;

bool IsMissing(const SortedPart& part) {
  return part.documents.empty() && !part.done && !part.waits;
}

std::optional<SortByKey> SortByKeyOf(const OpenCollection& collection, const v1::ShardSortedRequest& request,
                                     const std::vector<KeyRange>& ranges) {
  if (collection.unsharded || collection.pattern.is_spread() || request.sort().empty() ||
      !document::Collation::OfFilter(request.filter()).is_simple())
    return std::nullopt;
  const absl::StatusOr<document::SortOrder> sort = document::SortOrder::Parse(request.sort());
  return sort.ok() ? SortByKey::Of(collection.pattern, *sort, ranges) : std::nullopt;
}

std::vector<KeyRange> Within(const KeyRange& keys, const std::vector<KeyRange>& ranges) {
  std::vector<KeyRange> within;
  for (const KeyRange& range : ranges) {
    if (range.Overlaps(keys)) within.push_back(range.Intersect(keys));
  }
  return within;
}

// A shard that has sorted sends all its matches at once, however small a page is.
int64_t BytesOfWholeSorts(const std::vector<SortedPart>& parts) {
  int64_t all = 0;
  for (const SortedPart& part : parts) {
    const auto bytes = static_cast<int64_t>(part.documents.bytes_before_last());
    if (bytes > 2 * kSortedAnswerBytes) all += bytes;
  }
  return all;
}

// It asks in rounds, so no request is running between two pages.
class SortedOrder final : public WalkOrder {
 public:
  SortedOrder(StatementContext context, size_t shards, const std::vector<KeyRange>& ranges,
              v1::ShardSortedRequest request, std::function<void(const v1::SearchWork&)> note)
      : context_(std::move(context)),
        most_running_(shards),
        note_(std::move(note)),
        request_(std::move(request)),
        skip_(request_.skip()),
        limit_(request_.limit() > INT64_MAX - skip_ ? 0 : request_.limit()),  // no collection has so many documents
        by_key_(SortByKeyOf(*context_.collection, request_, ranges)) {
    request_.set_packs(true);
    if (request_.has_after()) last_ = request_.after();
    parts_ = SortedPartsOf(*Map(), context_.collection->id,
                           by_key_ && last_ ? Within(by_key_->From(last_->key().shard_key()), ranges) : ranges);
    for (SortedPart& part : parts_) part.after = last_;
    if (by_key_) LetLaterPartsWait();
  }

  absl::StatusOr<std::optional<WalkPage>> Take(const Room& room) override;
  int64_t BytesAhead() const override {
    int64_t bytes = 0;
    for (const SortedPart& part : parts_) bytes += static_cast<int64_t>(part.documents.bytes_before_last());
    return bytes;
  }
  void AskShards(const routing::ChunkMap& map, Walk& walk) override;

 private:
  bool HasEnough(const SortedPart& part) const { return limit_ > 0 && std::ssize(part.documents) >= skip_ + limit_; }
  void LetLaterPartsWait();
  void EndWaiting();
  int64_t PlacesToAsk(const SortedPart& part) const;
  int64_t ShareToAsk(const SortedPart& part) const;
  bool NeedsWaitingParts(const SortedPlaceView& place) const {
    return !next_keys_.empty() && !by_key_->Precedes(place.shard_key, next_keys_);
  }
  bool HasGiven(const SortedPlaceView& place, const std::optional<SortedPlaceView>& last_of_page) const;
  void EndSkip();
  void Reach(const SortedPlaceView& place, WalkPage* page);
  void BeginRound();
  void Ask(Walk& walk, SortedPart* part);
  absl::Status Answered(Walk* walk, SortedPart* part, CallEnd how, const absl::Status& status,
                        v1::ShardSortedResponse& page);
  bool Divide();
  WalkPage Merge(const Room& room);
  std::string Token() const;
  std::shared_ptr<const routing::ChunkMap> Map() const { return context_.environment->calls->table->Get(); }

  const StatementContext context_;
  const size_t most_running_;
  const std::function<void(const v1::SearchWork&)> note_;
  v1::ShardSortedRequest request_;  // gets the order once all shards have agreed
  int64_t skip_;                    // this one and the next: what is left
  int64_t limit_;
  const std::optional<SortByKey> by_key_;
  std::vector<SortedPart> parts_;
  std::vector<KeyRange> next_keys_;  // of the first part that waits; empty: none does
  // Of any shard:
  bool has_sorted_ = false;
  bool has_sorted_many_ = false;  // not only fewer than the limit
  bool has_followed_index_ = false;
  bool is_sorted_whole_ = false;
  Budget::Share memory_{context_.environment->pipeline_memory};
  std::optional<v1::SortedPlace> last_;  // all matches up to here were given or skipped

  // Of a round. It asks for these parts in turn.
  std::vector<SortedPart*> round_;
  size_t asked_ = 0;
  size_t answered_ = 0;
  absl::Status error_;
  bool no_order_ = false;
  std::optional<v1::SortedOrder> order_chosen_;
};

absl::StatusOr<std::optional<WalkPage>> SortedOrder::Take(const Room& room) {
  if (answered_ < round_.size()) return std::nullopt;
  TERRANE_RETURN_IF_ERROR(error_);
  if (no_order_ && last_) return Unavailable("the index that this search read was dropped; search again");
  const bool has_asked = !std::exchange(round_, {}).empty();
  if (has_asked ? !no_order_ && Divide() : std::ranges::any_of(parts_, IsMissing)) {
    BeginRound();
    return std::nullopt;
  }
  // Without room, the caller sorts, perhaps with temporary files.
  if (no_order_ || (has_asked && !last_ && !memory_.Resize(BytesOfWholeSorts(parts_))))
    return WalkPage{.is_last = true, .no_order = true};
  if (order_chosen_ && !request_.has_order()) request_.mutable_order()->Swap(&*order_chosen_);
  // A shard with few matches sorts them even if an index has the order.
  const bool lacks_index = has_sorted_many_ || (has_sorted_ && !has_followed_index_);
  const bool is_whole = lacks_index && std::ranges::all_of(parts_, [this](const SortedPart& part) {
                          return part.done || HasEnough(part);
                        });
  WalkPage page = Merge(room);
  is_sorted_whole_ = page.is_sorted_whole = is_sorted_whole_ || is_whole;
  return page;
}

// Mostly the part with the first chunk has all that the caller wants.
void SortedOrder::LetLaterPartsWait() {
  if (parts_.size() < 2) return;
  std::ranges::sort(parts_, std::bind_front(&SortByKey::BeginsEarlier, &*by_key_), &SortedPart::keys);
  for (SortedPart& part : parts_ | std::views::drop(1)) part.waits = true;
  next_keys_ = parts_[1].keys;
}

// For all parts at once. Otherwise a filter with few matches would ask the shards one after the other.
void SortedOrder::EndWaiting() {
  next_keys_.clear();
  for (SortedPart& part : parts_) {
    if (std::exchange(part.waits, false)) part.after = last_;
  }
}

// With each part that needs its next page soon.
void SortedOrder::BeginRound() {
  asked_ = answered_ = 0;
  for (SortedPart& part : parts_) {
    const size_t little = part.has_only_places ? 0 : part.last_page / 2;
    if (!part.done && !part.waits && !HasEnough(part) && part.documents.size() <= little) round_.push_back(&part);
  }
}

// As ShardSortedRequest.only_places. At first, each part is expected to have an equal share of what is skipped.
int64_t SortedOrder::PlacesToAsk(const SortedPart& part) const {
  if (parts_.size() == 1 || skip_ < kLeastSkipByPlaces || !part.documents.empty()) return 0;
  if (by_key_ || part.last_page > 0) return skip_;
  const int64_t share = skip_ / std::ssize(parts_);
  return share + share / 4 + kLeastSkipByPlaces / 4;
}

// As ShardSortedRequest.share. The first matches mostly lie evenly on the parts, so few need a second page beyond three
// standard deviations. If they all lie in one part, the saving must be worth a second round.
int64_t SortedOrder::ShareToAsk(const SortedPart& part) const {
  if (limit_ == 0 || by_key_ || part.last_page > 0) return 0;
  const auto wanted = static_cast<double>(skip_ + limit_);
  const double mean = wanted / static_cast<double>(parts_.size());
  const double share = std::ceil(mean + 3 * std::sqrt(mean));
  return share <= wanted / 2 ? static_cast<int64_t>(share) : 0;
}

// The parts that have sent places beyond the skipped ones must send those documents.
void SortedOrder::EndSkip() {
  for (SortedPart& part : parts_) {
    if (!std::exchange(part.has_only_places, false) || part.documents.empty()) continue;
    part.documents = {};
    part.after = last_;
    part.done = false;
  }
}

void SortedOrder::AskShards(const routing::ChunkMap& /*map*/, Walk& walk) {
  while (asked_ < round_.size() && asked_ - answered_ < most_running_) Ask(walk, round_[asked_++]);
}

void SortedOrder::Ask(Walk& walk, SortedPart* part) {
  // An error waits for the end of the round, so that no call outlives the statement's share of memory.
  const auto take = [this, &walk, part](CallEnd how, const absl::Status& status, v1::ShardSortedResponse& page) {
    ++answered_;
    error_.Update(Answered(&walk, part, how, status, page));
    return absl::OkStatus();
  };
  auto& call = walk.Ask(kSorted, part->chunks.front().range.min, take);
  v1::ShardSortedRequest& request = call.request = request_;
  if (part->after) *request.mutable_after() = *part->after;
  request.set_skip(parts_.size() == 1 && part->documents.empty() ? skip_ : 0);
  request.set_only_places(PlacesToAsk(*part));
  request.set_share(ShareToAsk(*part));
  request.set_limit(limit_ > 0 ? skip_ + limit_ : 0);
  request.set_page_bytes(std::clamp<int64_t>(kBytesAhead / std::ssize(parts_), kLeastPageBytes, kSortedAnswerBytes));
  call.fits = [this, part, &request](const routing::ChunkRoute& route) {
    return SetOthers(*Map(), context_.collection->id, *part, route, &request);
  };
}

absl::Status SortedOrder::Answered(Walk* walk, SortedPart* part, CallEnd how, const absl::Status& status,
                                   v1::ShardSortedResponse& page) {
  if (how == CallEnd::kLeftOut) {
    part->done = true;
    return absl::OkStatus();
  }
  if (how == CallEnd::kReplan || page.not_together()) {
    part->again = how == CallEnd::kReplan ? SortedPart::Again::kNewOwners : SortedPart::Again::kAlone;
    part->refused.assign(page.refused().begin(), page.refused().end());
    return absl::OkStatus();
  }
  if (context_.plans != nullptr) context_.plans->Add(page.plans(), page.no_order());
  if (note_) note_(page.work());
  const bool is_too_old =
      absl::IsUnimplemented(status) || (request_.sort().empty() && !last_ && absl::IsInvalidArgument(status));
  if (is_too_old || page.no_order()) {
    no_order_ = true;
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(status);
  walk->StayInCollection();
  has_sorted_ = has_sorted_ || page.work().sorts();
  has_sorted_many_ = has_sorted_many_ || (page.work().sorts() && (limit_ == 0 || !page.done()));
  has_followed_index_ = has_followed_index_ || (!page.work().sorts() && !page.packed().empty());
  if (page.skipped() > 0) skip_ -= std::min(skip_, page.skipped());  // it is the only part
  part->done = page.done();
  part->has_only_places = page.only_places();
  part->last_page = static_cast<size_t>(page.documents_size()) + static_cast<size_t>(page.place_ends_size()) / 3;
  if (page.has_reached()) part->after = std::move(*page.mutable_reached());
  if (!request_.has_order()) {
    if (!order_chosen_) order_chosen_ = page.order();
    no_order_ = no_order_ || order_chosen_->fields() != page.order().fields() ||
                order_chosen_->descending_keys() != page.order().descending_keys();
  }
  return part->documents.Add(&page, [part](std::string_view shard_key) { return part->Has(shard_key); });
}

// Returns whether some requests must be sent again.
bool SortedOrder::Divide() {
  if (std::ranges::count(parts_, SortedPart::Again::kNo, &SortedPart::again) == std::ssize(parts_)) return false;
  for (SortedPart& part : std::exchange(parts_, {})) {
    if (part.again != SortedPart::Again::kNo) {
      std::ranges::move(Divided(*Map(), context_.collection->id, part), std::back_inserter(parts_));
      // What was read before stays. Its end is where the others begin.
      if (part.documents.empty()) continue;
      part.done = true;
      part.again = SortedPart::Again::kNo;
    }
    parts_.push_back(std::move(part));
  }
  return true;
}

void SortedOrder::Reach(const SortedPlaceView& place, WalkPage* page) {
  v1::SortedPlace& last = last_.emplace();
  last.mutable_fields()->assign(place.fields);
  last.mutable_key()->mutable_shard_key()->assign(place.shard_key);
  last.mutable_key()->mutable_id()->assign(place.id);
  page->sorted_token = Token();
  page->skip_after_token = skip_;
}

// In a spread by a field, each order ends with `_id`. A document whose field changes keeps that place, but gets another key.
bool SortedOrder::HasGiven(const SortedPlaceView& place, const std::optional<SortedPlaceView>& last_of_page) const {
  if (!context_.collection->pattern.is_spread_by_field()) return false;
  if (last_of_page) return place.id == last_of_page->id && place.fields == last_of_page->fields;
  return last_ && place.id == last_->key().id() && place.fields == last_->fields();
}

// Takes the next documents, as far as they are known.
WalkPage SortedOrder::Merge(const Room& room) {
  WalkPage page{.skips = skip_ > 0};
  std::vector<SortedPart*> heap;
  std::optional<SortedPlaceView> known;  // the parts that wait for a page have nothing up to here
  for (SortedPart& part : parts_) {
    if (IsMissing(part)) {
      if (!part.after) return page;
      const SortedPlaceView reached{part.after->fields(), part.after->key().shard_key(), part.after->key().id()};
      if (!known || ComesBefore(reached, *known, request_.order().descending_keys())) known = reached;
    }
    if (!part.documents.empty()) heap.push_back(&part);
  }
  const auto later = [this](const SortedPart* a, const SortedPart* b) {
    return ComesBefore(b->documents.first_place(), a->documents.first_place(), request_.order().descending_keys());
  };
  std::ranges::make_heap(heap, later);
  std::optional<SortedPlaceView> last;
  bool needs_waiting_parts = false;
  while (!page.is_last && !heap.empty() && page.documents.bytes() < size_t{kSortedAnswerBytes}) {
    if (known && ComesBefore(*known, heap.front()->documents.first_place(), request_.order().descending_keys())) break;
    needs_waiting_parts = NeedsWaitingParts(heap.front()->documents.first_place());
    if (needs_waiting_parts) break;
    page.is_full =
        skip_ == 0 && !room.Has(page.documents.size(), page.documents.bytes(), heap.front()->documents.first().size());
    if (page.is_full) break;
    std::ranges::pop_heap(heap, later);
    SortedPart& part = *heap.back();
    const bool is_new = !HasGiven(part.documents.first_place(), last);
    last = part.documents.first_place();
    const bool ends_skip = is_new && skip_ == 1;
    if (is_new && skip_ > 0) {
      --skip_;
    } else if (is_new) {
      page.documents.Add(part.documents.first());
      page.is_last = limit_ > 0 && --limit_ == 0;
    }
    part.documents.Pop();
    if (ends_skip && std::ranges::any_of(parts_, &SortedPart::has_only_places)) {
      Reach(*last, &page);
      EndSkip();
      return page;
    }
    if (IsMissing(part)) break;
    if (part.documents.empty()) {
      heap.pop_back();
    } else {
      std::ranges::push_heap(heap, later);
    }
  }
  // The shards have searched without a match. A new walk must not do that again.
  if (!last && !page.is_full && known) {
    needs_waiting_parts = needs_waiting_parts || NeedsWaitingParts(*known);
    if (!needs_waiting_parts) last = known;
  }
  if (last) Reach(*last, &page);
  // Memory of pages that are merged is free while the client takes its time.
  for (SortedPart& part : parts_) {
    if (part.documents.empty()) part.documents = {};
  }
  const bool has_no_more = heap.empty() && !known;
  page.is_last = page.is_last || (has_no_more && next_keys_.empty());
  if (!page.is_last && (has_no_more || needs_waiting_parts)) EndWaiting();
  page.skips = skip_ > 0;
  return page;
}

std::string SortedOrder::Token() const {
  v1::ShardSortedRequest token;
  token.mutable_route()->set_collection_id(context_.collection->id.value());
  *token.mutable_order() = request_.order();
  *token.mutable_after() = *last_;
  token.set_now_ms(request_.now_ms());
  token.set_icu(context_.collection->icu);
  return token.SerializeAsString();
}

}  // namespace

std::shared_ptr<Walk> WalkInSortOrder(const StatementContext& context, Walk::Settings settings,
                                      const std::vector<KeyRange>& ranges, v1::ShardSortedRequest request,
                                      std::function<void(const v1::SearchWork&)> note) {
  auto order =
      std::make_unique<SortedOrder>(context, settings.ShardsAtOnce(), ranges, std::move(request), std::move(note));
  return std::make_shared<Walk>(std::move(settings), std::move(order));
}

}  // namespace terrane::proxy
