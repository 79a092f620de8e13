// Find. The shards give the matches in key order, or in that of the sort or an index. If they cannot sort, a pipeline does.
#include <memory>
#include <string>
#include <utility>

#include "cluster/routing/range_proto.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/collation.h"
#include "document/pipeline/needs.h"
#include "document/search/meta.h"
#include "proxy/read/by_value.h"
#include "proxy/read/find_plan.h"
#include "proxy/read/page_deadline.h"
#include "proxy/read/page_window.h"
#include "proxy/read/read_statements.h"
#include "proxy/read/sorted_order.h"

namespace terrane::proxy {
namespace {

constexpr int kPagesInFlight = 2;

class FindStatement : public std::enable_shared_from_this<FindStatement> {
 public:
  FindStatement(StatementContext context, v1::FindRequest request, std::shared_ptr<FindStream> stream)
      : context_(std::move(context)), request_(std::move(request)), stream_(std::move(stream)) {}

  void Run() {
    if (absl::Status bad = Begin(); !bad.ok()) stream_->Finish(bad);
  }

 private:
  absl::Status Begin() {
    if (request_.limit() < 0) return InvalidArgument("limit is ", request_.limit(), "; it cannot be negative");
    if (request_.skip() < 0) return InvalidArgument("skip is ", request_.skip(), "; it cannot be negative");
    if (!request_.resume_token().empty()) request_.clear_skip();  // the token lies after the skipped documents
    if (request_.ordered() && !request_.sort().empty())
      return InvalidArgument("a find cannot have both `sort` and `ordered`");
    TERRANE_ASSIGN_OR_RETURN(plan_, PlanFind(context_, request_));
    if (request_.search().has_keys()) plan_.keys.KeepOnly(routing::FromProto(request_.search().keys()));
    if (!request_.ordered()) {
      TERRANE_ASSIGN_OR_RETURN(sort_, PlanSort(request_.format(), request_.sort(), plan_.filter, plan_.keys));
    }
    const bool may_look_up = request_.resume_token().empty() && request_.hint().empty();
    const std::optional<NamedValue> value =
        may_look_up ? ValueToLookUp(context_, plan_.keys, request_.search(), request_.read()) : std::nullopt;
    if (!value) return Search();
    request_.skip() > 0 || context_.plans != nullptr ? SearchAt(*value) : GetBy(*value);
    return absl::OkStatus();
  }

  void GetBy(const NamedValue& value) {
    WhenEnded(GetByValue(context_, value, plan_, request_.read()),
              [self = shared_from_this()](absl::StatusOr<std::optional<v1::ShardGetResponse>> got) {
                if (!got.ok()) return self->stream_->Finish(got.status());
                if (std::optional<v1::ShardGetResponse>& answer = *got) return self->Answer(*answer);
                if (const absl::Status bad = self->Search(); !bad.ok()) self->stream_->Finish(bad);
              });
  }

  void SearchAt(const NamedValue& value) {
    WhenEnded(LookUpFor(context_, value, request_.read()),
              [self = shared_from_this()](const absl::StatusOr<Lookup>& lookup) {
                if (lookup.ok()) lookup->Narrow(&self->plan_.keys);
                if (const absl::Status bad = lookup.ok() ? self->Search() : lookup.status(); !bad.ok())
                  self->stream_->Finish(bad);
              });
  }

  absl::Status Search() {
    if (!sort_.empty()) return ReadSorted();
    if (context_.collection->is_view()) return AsPipeline();
    // With a resume token, the search may already be past the only document.
    if (!request_.resume_token().empty())
      return request_.search().in_index_order() && IsSortedToken(request_.resume_token()) ? ReadSorted() : Scan();
    if (HintsOrder(request_.search())) return plan_.keys.full_key() ? Scan() : ReadSorted();
    preferred_ = PreferredOrder(*context_.collection, request_.search(), plan_.keys);
    if (!preferred_.empty()) return ReadSorted();
    if (!plan_.keys.full_key() || request_.skip() > 0 || context_.plans != nullptr) return Scan();
    Get();
    return absl::OkStatus();
  }

  void Get() {
    GetDocument(context_, std::move(plan_), request_.read(),
                [self = shared_from_this()](const absl::Status& status, v1::ShardGetResponse& answer) {
                  status.ok() ? self->Answer(answer) : self->stream_->Finish(status);
                });
  }

  void Answer(v1::ShardGetResponse& answer) {
    if (!answer.found()) return stream_->Finish(absl::OkStatus());
    FoundPage found;
    found.documents.Add(InFormat(request_.format(), std::move(*answer.mutable_document())));
    stream_->WriteAndFinish(std::move(found), absl::OkStatus());
  }

  template <typename Request>
  Request ShardRequest() const {
    Request request;
    request.set_filter(plan_.filter);
    request.set_projection(plan_.projection);
    request.set_skip(request_.skip());
    request.set_limit(request_.limit());
    request.set_hint(request_.hint());
    request.set_now_ms(plan_.keys.now_ms);
    *request.mutable_read() = request_.read();
    if (request_.has_search()) *request.mutable_search() = request_.search();
    return request;
  }

  absl::Status Scan() {
    in_key_order_ = true;
    TERRANE_ASSIGN_OR_RETURN(walk_, OpenScan(context_, PageDeadline(context_, stream_->call()), request_.resume_token(),
                                             ShardRequest<v1::ShardScanRequest>(), &plan_.keys));
    Next();
    return absl::OkStatus();
  }

  absl::Status ReadSorted() {
    auto request = ShardRequest<v1::ShardSortedRequest>();
    request.set_sort(sort_);
    if (!preferred_.empty()) PreferOrder(preferred_, &request);
    TERRANE_RETURN_IF_ERROR(ResumeSorted(request_.resume_token(), context_.collection->id, &request));
    if (!sort_.empty() && (context_.collection->is_view() || !context_.ShardsCanSort(plan_.filter)))
      return AsPipeline();
    walk_ = WalkInSortOrder(context_, PageDeadline(context_, stream_->call()), plan_.keys.ranges, std::move(request));
    Next();
    return absl::OkStatus();
  }

  absl::Status AsPipeline() {
    using document::Builder;
    document::ArrayBuilder stages;
    const document::Collation collation = document::Collation::OfFilter(plan_.filter);
    stages.Add(Builder().Append(document::kCollationOperator, collation.Spec()));
    const bool uses_meta = document::MetaUsedBy(plan_.projection).any();
    if (uses_meta) plan_.filter = document::WantingMeta(plan_.filter);
    if (!plan_.filter.empty()) stages.Add(Builder().AppendDocument("$match", plan_.filter));
    if (!sort_.empty()) stages.Add(Builder().AppendDocument("$sort", sort_));
    if (request_.skip() > 0) stages.Add(Builder().Append("$skip", request_.skip()));
    if (request_.limit() > 0) stages.Add(Builder().Append("$limit", request_.limit()));
    if (const std::string needed = query::ProjectionFor(plan_.projection); !needed.empty() && !uses_meta)
      stages.Add(Builder().AppendDocument("$project", needed));
    v1::AggregateRequest request;
    request.set_collection(request_.collection());
    request.set_pipeline(stages.Finish());
    request.set_projection(plan_.projection);
    request.set_allow_disk_use(!request_.search().without_disk());
    *request.mutable_read() = request_.read();
    *request.mutable_search() = request_.search();
    if (!request_.hint().empty()) request.mutable_search()->set_hint_name(request_.hint());
    RunSort(context_, request, request_.format(), stream_);
    return absl::OkStatus();
  }

  void Next() {
    walk_->Next([self = shared_from_this()](absl::StatusOr<WalkPage> page) {
      const absl::Status status = page.ok() ? self->Take(*page) : page.status();
      if (!status.ok()) self->stream_->Finish(status);
    });
  }

  absl::Status Take(WalkPage& page) {
    if (page.no_order) return sort_.empty() ? Scan() : AsPipeline();
    Write(page,
          in_key_order_ ? ResumeTokenOf(context_.collection->id, page.rest, plan_.keys.now_ms) : page.sorted_token);
    return absl::OkStatus();
  }

  void Write(WalkPage& page, std::string token) {
    const MonotonicTime now = context_.clock().Now();
    if (page.documents.empty() && page.is_last && in_key_order_) return stream_->Finish(absl::OkStatus());
    // If nothing was found for a while, an empty answer shows that the search is still running. Not while documents are
    // skipped, because a resume token does not contain how many are left to skip.
    if (page.documents.empty() && !page.is_last && (page.skips || now - last_written_ <= kSignOfLife)) return Next();
    last_written_ = now;
    FoundPage response{InFormat(request_.format(), std::move(page.documents)), std::move(token)};
    if (page.is_last) return stream_->WriteAndFinish(std::move(response), absl::OkStatus());
    if (window_ == nullptr) window_ = std::make_shared<PageWindow>(kPagesInFlight);
    window_->Write(
        [&](std::function<void(bool)> written) { stream_->WriteThen(std::move(response), std::move(written)); },
        [self = shared_from_this()](bool ok) {
          if (ok) return self->Next();
          self->walk_->Stop();
          self->stream_->Finish(absl::CancelledError("the client has gone"));
        });
  }

  const StatementContext context_;
  v1::FindRequest request_;
  const std::shared_ptr<FindStream> stream_;
  FindPlan plan_;
  std::string sort_;       // BSON
  std::string preferred_;  // the same, if the order is only that of an index
  std::shared_ptr<Walk> walk_;
  bool in_key_order_ = false;
  std::shared_ptr<PageWindow> window_;
  MonotonicTime last_written_ = context_.clock().Now();
};

}  // namespace

void RunFind(StatementContext context, const v1::FindRequest& request, std::shared_ptr<FindStream> stream) {
  const bool is_sorted = IsSortedToken(request.resume_token());
  const absl::Status gone = is_sorted ? FollowToken<v1::ShardSortedRequest>(request.resume_token(), &context)
                                      : FollowToken<v1::ShardScanRequest>(request.resume_token(), &context);
  if (!gone.ok()) return stream->Finish(gone);
  if (is_sorted) KeepIcuOfToken(request.resume_token(), &context);
  std::make_shared<FindStatement>(std::move(context), request, std::move(stream))->Run();
}

}  // namespace terrane::proxy
