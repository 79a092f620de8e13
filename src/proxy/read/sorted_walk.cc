#include "proxy/read/sorted_walk.h"

#include <algorithm>

#include "common/status.h"
#include "proxy/read/plan_collector.h"

namespace terrane::proxy {
namespace {

constexpr int kRequestsTogether = 64;
constexpr int64_t kSortedAnswerBytes = 1 << 20;
constexpr int64_t kBytesAhead = 16 << 20;  // of all parts together
constexpr int64_t kLeastPageBytes = 64 << 10;

bool IsMissing(const SortedPart& part) {
  return part.documents.empty() && !part.done;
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

}  // namespace

SortedWalk::SortedWalk(StatementContext context, std::function<MonotonicTime()> deadline,
                       const std::vector<KeyRange>& ranges, v1::ShardSortedRequest request)
    : context_(std::move(context)),
      deadline_(std::move(deadline)),
      request_(std::move(request)),
      skip_(request_.skip()),
      limit_(request_.limit() > INT64_MAX - skip_ ? 0 : request_.limit()),  // no collection has so many documents
      parts_(SortedPartsOf(*Map(), context_.collection->id, ranges)),
      continues_(request_.has_after()) {
  request_.set_packs(true);
  if (request_.has_after()) last_ = request_.after();
  for (SortedPart& part : parts_) part.after = last_;
}

void SortedWalk::Next(OnPage then) {
  if (std::ranges::none_of(parts_, IsMissing)) return then(Merge());
  then_ = std::move(then);
  Ask();
}

// Asks for the next page of each part that needs one soon.
void SortedWalk::Ask() {
  const std::shared_ptr<SortedWalk> self = shared_from_this();
  asked_.clear();
  for (SortedPart& part : parts_) {
    const bool enough = limit_ > 0 && std::ssize(part.documents) >= skip_ + limit_;
    if (!part.done && !enough && part.documents.size() <= part.last_page / 2) asked_.push_back(&part);
  }
  next_ = 0;
  running_ = 1;  // this function
  for (size_t i = 0; i < std::min<size_t>(kRequestsTogether, asked_.size()); ++i) AskNext();
  Ended();
}

void SortedWalk::AskNext() {
  const size_t i = next_.fetch_add(1);
  if (i >= asked_.size()) return;
  ++running_;
  Send(asked_[i]);
}

void SortedWalk::Send(SortedPart* part) {
  using Call = ShardCall<v1::ShardSortedRequest, v1::ShardSortedResponse>;
  auto call = std::make_shared<Call>(context_.environment->calls,
                                     CallScope{context_.collection->id, deadline_(), context_.caller, continues_},
                                     part->chunks.front().range.min, /*write=*/false, kSorted);
  v1::ShardSortedRequest& request = call->request = request_;
  if (part->after) *request.mutable_after() = *part->after;
  request.set_skip(parts_.size() == 1 && part->documents.empty() ? skip_ : 0);
  request.set_limit(limit_ > 0 ? skip_ + limit_ : 0);
  request.set_page_bytes(std::clamp<int64_t>(kBytesAhead / std::ssize(parts_), kLeastPageBytes, kSortedAnswerBytes));
  call->fits = [this, part, &request](const routing::ChunkRoute& route) {
    return SetOthers(*Map(), context_.collection->id, *part, route, &request);
  };
  call->then = [self = shared_from_this(), part](CallEnd how, const absl::Status& status, Call& call) {
    self->Take(how, status, &call.response, part);
    self->AskNext();
    self->Ended();
  };
  call->Start();
}

void SortedWalk::Take(CallEnd how, const absl::Status& status, v1::ShardSortedResponse* page, SortedPart* part) {
  if (how == CallEnd::kReplan || page->not_together()) {
    part->again = how == CallEnd::kReplan ? SortedPart::Again::kNewOwners : SortedPart::Again::kAlone;
    part->refused.assign(page->refused().begin(), page->refused().end());
    return;
  }
  if (context_.plans != nullptr) context_.plans->Add(page->plans(), page->no_order());
  absl::Status damage;
  if (status.ok() && !page->no_order()) {
    continues_ = true;
    if (page->skipped() > 0) skip_ -= std::min(skip_, page->skipped());  // it is the only part
    part->done = page->done();
    part->last_page = static_cast<size_t>(page->documents_size()) + static_cast<size_t>(page->place_ends_size()) / 3;
    if (page->has_reached()) part->after = std::move(*page->mutable_reached());
    damage = part->documents.Add(page, [part](std::string_view shard_key) { return part->Has(shard_key); });
  }
  std::lock_guard lock(mutex_);
  error_.Update(damage);
  examined_ += page->work().keys() + page->work().documents();
  const bool is_too_old =
      absl::IsUnimplemented(status) || (request_.sort().empty() && !last_ && absl::IsInvalidArgument(status));
  if (is_too_old || page->no_order()) {
    no_order_ = true;
  } else if (!status.ok()) {
    error_.Update(status);
  } else if (!request_.has_order()) {
    if (!order_chosen_) order_chosen_ = page->order();
    no_order_ = no_order_ || order_chosen_->fields() != page->order().fields() ||
                order_chosen_->descending_keys() != page->order().descending_keys();
  }
}

// After the last request, nothing else uses the parts.
void SortedWalk::Ended() {
  if (--running_ > 0) return;
  if (no_order_ && last_) error_.Update(Unavailable("the index that this search read was dropped; search again"));
  if (error_.ok() && !no_order_ && Divide()) return Ask();
  // Without room, the caller sorts, perhaps with temporary files.
  if (!last_ && !no_order_ && !memory_.Resize(BytesOfWholeSorts(parts_))) no_order_ = true;
  const OnPage then = std::exchange(then_, nullptr);
  if (!error_.ok()) return then(error_);
  if (order_chosen_ && !request_.has_order()) request_.mutable_order()->Swap(&*order_chosen_);
  then(no_order_ ? SortedPage{.is_last = true, .no_order = true} : Merge());
}

// Returns whether some requests must be sent again.
bool SortedWalk::Divide() {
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

// Takes the next documents, as far as they are known.
SortedPage SortedWalk::Merge() {
  SortedPage page{.skips = skip_ > 0, .examined = std::exchange(examined_, 0)};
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
  while (!page.is_last && !heap.empty() && page.documents.bytes() < size_t{kSortedAnswerBytes}) {
    if (known && ComesBefore(*known, heap.front()->documents.first_place(), request_.order().descending_keys())) break;
    std::ranges::pop_heap(heap, later);
    SortedPart& part = *heap.back();
    if (skip_ > 0) {
      --skip_;
    } else {
      page.documents.Add(part.documents.first());
      last = part.documents.first_place();
      page.is_last = limit_ > 0 && --limit_ == 0;
    }
    part.documents.Pop();
    if (IsMissing(part)) break;
    if (part.documents.empty()) {
      heap.pop_back();
    } else {
      std::ranges::push_heap(heap, later);
    }
  }
  if (last) {
    v1::SortedPlace& place = last_.emplace();
    place.mutable_fields()->assign(last->fields);
    place.mutable_key()->mutable_shard_key()->assign(last->shard_key);
    place.mutable_key()->mutable_id()->assign(last->id);
  }
  // Memory of pages that are merged is free while the client takes its time.
  for (SortedPart& part : parts_) {
    if (part.documents.empty()) part.documents = {};
  }
  page.is_last = page.is_last || (heap.empty() && !known);
  page.skips = skip_ > 0;
  return page;
}

std::string SortedWalk::Token() const {
  if (!last_ || skip_ > 0) return "";
  v1::ShardSortedRequest token;
  token.mutable_route()->set_collection_id(context_.collection->id.value());
  *token.mutable_order() = request_.order();
  *token.mutable_after() = *last_;
  token.set_now_ms(request_.now_ms());
  return token.SerializeAsString();
}

}  // namespace terrane::proxy
