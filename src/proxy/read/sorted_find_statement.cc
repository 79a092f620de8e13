// Find with `sort`. The shards read their documents in the order, page by page, and this merges them. If no index has the
// order, the search becomes an aggregation, which sorts in memory.
#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "document/builder.h"
#include "document/collation.h"
#include "document/sort_order.h"
#include "proxy/read/find_plan.h"
#include "proxy/read/page_deadline.h"
#include "proxy/read/page_window.h"
#include "proxy/read/read_statements.h"
#include "proxy/read/sorted_parts.h"
#include "rpc/status.h"

namespace terrane::proxy {
namespace {

constexpr int kSortedPagesInFlight = 2;
constexpr int kRequestsTogether = 16;
constexpr int64_t kSortedAnswerBytes = 1 << 20;
constexpr int64_t kBytesAhead = 16 << 20;  // of all parts together
constexpr int64_t kLeastPageBytes = 64 << 10;

// Converts the documents of an aggregation to the format of the find.
class ConvertingStream final : public FindStream {
 public:
  ConvertingStream(v1::DocumentFormat format, std::shared_ptr<FindStream> to) : format_(format), to_(std::move(to)) {}
  const frames::Call& call() const override { return to_->call(); }
  void WriteThen(v1::FindResponse page, std::function<void(bool)> then) override {
    to_->WriteThen(Convert(std::move(page)), std::move(then));
  }
  void WriteAndFinish(v1::FindResponse page, absl::Status status) override {
    to_->WriteAndFinish(Convert(std::move(page)), std::move(status));
  }
  void Finish(absl::Status status) override { to_->Finish(std::move(status)); }

 private:
  v1::FindResponse Convert(v1::FindResponse page) const {
    for (std::string& document : *page.mutable_documents()) document = InFormat(format_, std::move(document));
    return page;
  }

  const v1::DocumentFormat format_;
  const std::shared_ptr<FindStream> to_;
};

class SortedFind : public std::enable_shared_from_this<SortedFind> {
 public:
  SortedFind(StatementContext context, const v1::FindRequest& request, std::shared_ptr<FindStream> stream)
      : context_(std::move(context)),
        collection_(request.collection()),
        format_(request.format()),
        limit_(request.limit()),
        skip_(request.skip()),
        hint_(request.hint()),
        read_(request.read()),
        stream_(std::move(stream)),
        deadline_(PageDeadline(context_, stream_->call())) {}

  void Run(const v1::FindRequest& request) {
    if (absl::Status bad = Plan(request); !bad.ok()) return stream_->Finish(bad);
    document::Collation::OfFilter(plan_.filter).is_simple() ? Ask() : SortHere();
  }

 private:
  using Call = ShardCall<v1::ShardSortedRequest, v1::ShardSortedResponse>;

  absl::Status Plan(const v1::FindRequest& request) {
    if (limit_ < 0) return InvalidArgument("limit is ", limit_, "; it cannot be negative");
    if (skip_ < 0) return InvalidArgument("skip is ", skip_, "; it cannot be negative");
    if (limit_ > INT64_MAX - skip_) limit_ = 0;  // no collection has so many documents
    if (request.ordered()) return InvalidArgument("a find cannot have both `sort` and `ordered`");
    TERRANE_ASSIGN_OR_RETURN(plan_, PlanFind(context_, request));
    TERRANE_ASSIGN_OR_RETURN(sort_, ToBson(format_, request.sort(), "sort", v1::ErrorDetail::BAD_FILTER));
    const auto sort = document::SortOrder::Parse(sort_);
    if (!sort.ok()) return rpc::WithReason(sort.status(), v1::ErrorDetail::BAD_FILTER);
    parts_ = SortedPartsOf(*Map(), context_.collection->id, plan_.keys.ranges);
    return request.resume_token().empty() ? absl::OkStatus() : Resume(request.resume_token(), *sort);
  }

  // A token is a serialized ShardSortedRequest: route.collection_id, order, and after.
  absl::Status Resume(const std::string& token, const document::SortOrder& sort) {
    v1::ShardSortedRequest place;
    const bool parsed = place.ParseFromString(token) && place.has_order() && place.has_after();
    const auto order = document::SortOrder::Parse(parsed ? place.order().fields() : "");
    if (!order.ok() || place.route().collection_id() != context_.collection->id.value() ||
        sort.parts().size() > order->parts().size() ||
        !std::equal(sort.parts().begin(), sort.parts().end(), order->parts().begin())) {
      return InvalidArgument("the resume token is not one of this collection and order");
    }
    if (place.now_ms() != 0) plan_.keys.now_ms = place.now_ms();
    order_ = place.order();
    last_ = place.after();
    continues_ = true;
    for (SortedPart& part : parts_) part.after = last_;
    return absl::OkStatus();
  }

  std::shared_ptr<const routing::ChunkMap> Map() const { return context_.environment->calls->table->Get(); }

  // Asks for the next page of each part that needs one, then merges them.
  void Ask() {
    asked_.clear();
    for (SortedPart& part : parts_) {
      const bool enough = limit_ > 0 && static_cast<int64_t>(part.documents.size()) >= skip_ + limit_;
      if (!part.done && !enough && part.documents.size() <= part.last_page / 2) asked_.push_back(&part);
    }
    next_ = 0;
    running_ = 1;  // this function
    for (int i = 0; i < kRequestsTogether; ++i) AskNext();
    Ended();
  }

  void AskNext() {
    const size_t i = next_.fetch_add(1);
    if (i >= asked_.size()) return;
    ++running_;
    Send(asked_[i]);
  }

  void Ended() {
    if (--running_ == 0) Merge();
  }

  void Send(SortedPart* part) {
    auto call = std::make_shared<Call>(context_.environment->calls,
                                       CallScope{context_.collection->id, deadline_(), context_.caller, continues_},
                                       part->chunks.front().range.min, /*write=*/false, kSorted);
    v1::ShardSortedRequest& request = call->request;
    request.set_filter(plan_.filter);
    request.set_projection(plan_.projection);
    request.set_sort(sort_);
    if (order_) *request.mutable_order() = *order_;
    if (part->after) *request.mutable_after() = *part->after;
    if (limit_ > 0) request.set_limit(skip_ + limit_);
    request.set_page_bytes(
        std::clamp(kBytesAhead / static_cast<int64_t>(parts_.size()), kLeastPageBytes, kSortedAnswerBytes));
    request.set_hint(hint_);
    request.set_now_ms(plan_.keys.now_ms);
    *request.mutable_read() = read_;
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

  void Take(CallEnd how, const absl::Status& status, v1::ShardSortedResponse* page, SortedPart* part) {
    if (how == CallEnd::kReplan) {
      part->again = SortedPart::Again::kNewOwners;
      return;
    }
    if (page->not_together()) {
      part->again = SortedPart::Again::kAlone;
      return;
    }
    if (status.ok() && !page->no_order()) {
      continues_ = true;
      part->done = page->done();
      part->last_page = static_cast<size_t>(page->documents_size());
      if (page->has_reached()) part->after = std::move(*page->mutable_reached());
      for (v1::SortedDocument& document : *page->mutable_documents()) {
        if (part->Has(document.place().key().shard_key())) part->documents.push_back(std::move(document));
      }
    }
    std::lock_guard lock(mutex_);
    if (absl::IsUnimplemented(status) || page->no_order()) {  // UNIMPLEMENTED: an older shard
      no_order_ = true;
    } else if (!status.ok()) {
      if (error_.ok()) error_ = status;
    } else if (!order_) {
      order_chosen_ = order_chosen_.value_or(page->order());
      no_order_ = no_order_ || order_chosen_->fields() != page->order().fields() ||
                  order_chosen_->descending_keys() != page->order().descending_keys();
    }
  }

  // Requests are not running, so nothing else uses the parts.
  void Merge() {
    if (!error_.ok()) return stream_->Finish(error_);
    if (no_order_ && order_) {
      return stream_->Finish(Unavailable("the index that this search read was dropped; search again"));
    }
    if (no_order_) return SortHere();
    if (Divide()) return Ask();
    if (!order_) order_ = order_chosen_;
    v1::FindResponse response;
    const bool more = Fill(&response);
    if (last_ && skip_ == 0) response.set_resume_token(Token());
    if (!more) return stream_->WriteAndFinish(std::move(response), absl::OkStatus());
    const bool missing = std::ranges::any_of(parts_, [](const SortedPart& part) { return Missing(part); });
    const auto go_on = [self = shared_from_this(), missing](bool ok) {
      if (!ok) return self->stream_->Finish(absl::CancelledError("the client has gone"));
      missing ? self->Ask() : self->Merge();
    };
    const MonotonicTime now = context_.clock().Now();
    if (response.documents().empty() && (skip_ > 0 || now - last_written_ <= kSignOfLife)) return go_on(true);
    last_written_ = now;
    window_->Write(
        [&](std::function<void(bool)> written) { stream_->WriteThen(std::move(response), std::move(written)); }, go_on);
  }

  // Returns whether some requests must be sent again.
  bool Divide() {
    std::vector<SortedPart> parts;
    bool any = false;
    for (SortedPart& part : parts_) {
      if (part.again == SortedPart::Again::kNo) {
        parts.push_back(std::move(part));
        continue;
      }
      any = true;
      std::vector<SortedPart> divided = Divided(*Map(), context_.collection->id, part);
      // What was read before stays. Its end is where the others begin.
      if (!part.documents.empty()) {
        part.done = true;
        part.again = SortedPart::Again::kNo;
        parts.push_back(std::move(part));
      }
      std::ranges::move(divided, std::back_inserter(parts));
    }
    parts_ = std::move(parts);
    return any;
  }

  static bool Missing(const SortedPart& part) { return part.documents.empty() && !part.done; }

  // Adds the next documents, as far as they are known. Returns whether more may come.
  bool Fill(v1::FindResponse* response) {
    std::vector<SortedPart*> heap;
    for (SortedPart& part : parts_) {
      if (Missing(part)) return true;
      if (!part.documents.empty()) heap.push_back(&part);
    }
    const auto later = [this](const SortedPart* a, const SortedPart* b) {
      return ComesBefore(b->documents.front().place(), a->documents.front().place(), order_->descending_keys());
    };
    std::ranges::make_heap(heap, later);
    int64_t bytes = 0;
    bool more = true;
    while (more && !heap.empty() && bytes < kSortedAnswerBytes) {
      std::ranges::pop_heap(heap, later);
      SortedPart& part = *heap.back();
      v1::SortedDocument& next = part.documents.front();
      if (skip_ > 0) {
        --skip_;
      } else {
        bytes += static_cast<int64_t>(next.document().size());
        *response->add_documents() = InFormat(format_, std::move(*next.mutable_document()));
        last_ = std::move(*next.mutable_place());
        if (limit_ > 0) more = --limit_ > 0;
      }
      part.documents.pop_front();
      if (!part.documents.empty()) {
        std::ranges::push_heap(heap, later);
        continue;
      }
      heap.pop_back();
      if (!part.done) break;
    }
    return more &&
           std::ranges::any_of(parts_, [](const SortedPart& part) { return !part.done || !part.documents.empty(); });
  }

  std::string Token() const {
    v1::ShardSortedRequest token;
    token.mutable_route()->set_collection_id(context_.collection->id.value());
    *token.mutable_order() = *order_;
    *token.mutable_after() = *last_;
    token.set_now_ms(plan_.keys.now_ms);
    return token.SerializeAsString();
  }

  // No index has the order.
  void SortHere() {
    using document::Builder;
    document::ArrayBuilder stages;
    const document::Collation collation = document::Collation::OfFilter(plan_.filter);
    if (!collation.is_simple()) stages.Add(Builder().Append(document::kCollationOperator, collation.Spec()));
    if (!plan_.filter.empty()) stages.Add(Builder().AppendDocument("$match", plan_.filter));
    stages.Add(Builder().AppendDocument("$sort", sort_));
    if (skip_ > 0) stages.Add(Builder().Append("$skip", skip_));
    if (limit_ > 0) stages.Add(Builder().Append("$limit", limit_));
    v1::AggregateRequest request;
    request.set_collection(collection_);
    request.set_pipeline(stages.Finish());
    request.set_projection(plan_.projection);
    *request.mutable_read() = read_;
    RunAggregate(context_, request, std::make_shared<ConvertingStream>(format_, stream_));
  }

  const StatementContext context_;
  const std::string collection_;
  const v1::DocumentFormat format_;
  FindPlan plan_;
  std::string sort_;  // BSON
  int64_t limit_;     // still to send; 0: no limit
  int64_t skip_;      // still to skip
  const std::string hint_;
  const v1::ReadOptions read_;
  const std::shared_ptr<FindStream> stream_;
  const std::function<MonotonicTime()> deadline_;
  std::vector<SortedPart> parts_;
  std::optional<v1::SortedOrder> order_;  // set once all shards have agreed
  std::optional<v1::SortedPlace> last_;   // of the last document that was sent
  const std::shared_ptr<PageWindow> window_ = std::make_shared<PageWindow>(kSortedPagesInFlight);
  MonotonicTime last_written_ = context_.clock().Now();

  // Of the requests that are running. Each changes only its own part.
  std::vector<SortedPart*> asked_;
  std::atomic<size_t> next_{0};
  std::atomic<int> running_{0};
  std::atomic<bool> continues_ = false;  // as in PageWalk
  std::mutex mutex_;                     // for what follows
  absl::Status error_;
  bool no_order_ = false;
  std::optional<v1::SortedOrder> order_chosen_;
};

}  // namespace

void RunSortedFind(StatementContext context, const v1::FindRequest& request, std::shared_ptr<FindStream> stream) {
  std::make_shared<SortedFind>(std::move(context), request, std::move(stream))->Run(request);
}

}  // namespace terrane::proxy
