#include "proxy/read/find_plan.h"

#include <utility>

#include "cluster/routing/resume_key.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/search/ranked_filter.h"
#include "document/sort_order.h"
#include "net/rpc/status.h"
#include "proxy/read/plan_collector.h"
#include "proxy/within_rights.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

absl::StatusOr<FindPlan> PlanFind(const StatementContext& context, v1::DocumentFormat format, const std::string& filter,
                                  const std::string& projection, const v1::ReadOptions& read) {
  TERRANE_RETURN_IF_ERROR(CheckRead(read));
  const int64_t now_ms = context.NowMs();
  FindPlan plan;
  TERRANE_ASSIGN_OR_RETURN(plan.filter, VisibleFilter(context, format, filter));
  TERRANE_ASSIGN_OR_RETURN(plan.keys, PlanFilter(context.collection->pattern, plan.filter, now_ms));
  if (projection.empty()) return plan;
  TERRANE_ASSIGN_OR_RETURN(PlannedProjection planned, PlanProjection(format, projection, plan.filter, now_ms));
  if (planned.parsed.depends_on_statement()) plan.keys.now_ms = now_ms;
  plan.projection = std::move(planned.bson);
  return plan;
}

absl::StatusOr<PlannedProjection> PlanProjection(v1::DocumentFormat format, const std::string& projection,
                                                 std::string_view filter, int64_t now_ms) {
  PlannedProjection planned;
  TERRANE_ASSIGN_OR_RETURN(planned.bson, ToBson(format, projection, "projection", v1::ErrorDetail::BAD_FILTER));
  if (planned.bson.empty()) return planned;
  const auto collation = document::Collation::OfFilter(filter);
  auto parsed = document::Projection::Parse(planned.bson, &collation);
  if (!parsed.ok()) return rpc::WithReason(parsed.status(), v1::ErrorDetail::BAD_FILTER);
  planned.parsed = *std::move(parsed);
  if (!planned.parsed.uses_match() && !planned.parsed.uses_meta()) return planned;
  document::Filter matched;
  if (!filter.empty()) {
    TERRANE_ASSIGN_OR_RETURN(matched, document::Filter::Parse(filter, now_ms));
  }
  TERRANE_RETURN_IF_ERROR(rpc::WithReason(planned.parsed.CheckFilter(matched), v1::ErrorDetail::BAD_FILTER));
  TERRANE_RETURN_IF_ERROR(rpc::WithReason(document::CheckMetaUse(document::MetaUsedBy(planned.bson), matched),
                                          v1::ErrorDetail::BAD_FILTER));
  return planned;
}

absl::StatusOr<std::string> PlanSort(v1::DocumentFormat format, const std::string& sort, std::string_view filter,
                                     const FilterPlan& keys) {
  if (sort.empty()) return keys.has_near ? document::NearestFirst() : "";
  TERRANE_ASSIGN_OR_RETURN(std::string bson, ToBson(format, sort, "sort", v1::ErrorDetail::BAD_FILTER));
  absl::Status status = document::SortOrder::Parse(bson).status();
  if (status.ok() && document::MetaUsedBy(bson).any()) {
    const absl::StatusOr<document::Filter> parsed = document::Filter::Parse(filter, keys.now_ms);
    if (absl::IsResourceExhausted(parsed.status())) return parsed.status();
    status = document::CheckMetaUse(document::MetaUsedBy(bson), parsed.value_or(document::Filter()));
  }
  if (!status.ok()) return rpc::WithReason(status, v1::ErrorDetail::BAD_FILTER);
  return bson;
}

// A serialized ShardScanRequest: route.collection_id, range.min as the place where the search continues, and the resume
// key if that place is after a document. Without a range, the search has reached its end.
std::string ResumeTokenOf(CollectionId collection, const std::optional<WalkPiece>& rest, int64_t now_ms) {
  v1::ShardScanRequest token;
  token.set_now_ms(now_ms);
  token.mutable_route()->set_collection_id(collection.value());
  if (rest) {
    token.mutable_range()->set_min(rest->range.min);
    token.set_resume(rest->resume);
  }
  return token.SerializeAsString();
}

namespace {

// Removes everything before the position of the token.
absl::Status ResumeWalk(const std::string& token_bytes, CollectionId collection, std::deque<WalkPiece>* pieces,
                        int64_t* now_ms) {
  v1::ShardScanRequest token;
  const auto is_resume_key = [&token] {
    const auto key = routing::DecodeResume(token.resume());
    return key && key->shard_key == token.range().min();
  };
  if (!token.ParseFromString(token_bytes) || token.route().collection_id() != collection.value() ||
      (!token.resume().empty() && !is_resume_key())) {
    return Invalid(ErrorKind::kForeignResumeToken, "the resume token is not one of this collection");
  }
  if (token.now_ms() != 0) *now_ms = token.now_ms();
  if (!token.has_range()) {
    pieces->clear();
    return absl::OkStatus();
  }
  const KeyRange ahead{token.range().min(), std::nullopt};
  std::deque<WalkPiece> left;
  for (WalkPiece& piece : *pieces) {
    piece.range = piece.range.Intersect(ahead);
    if (!piece.range.Empty()) left.push_back(std::move(piece));
  }
  if (!left.empty() && left.front().range.min == token.range().min()) left.front().resume = token.resume();
  *pieces = std::move(left);
  return absl::OkStatus();
}

}  // namespace

void GetDocument(const StatementContext& context, FindPlan plan, const v1::ReadOptions& read,
                 std::function<void(const absl::Status&, v1::ShardGetResponse&)> then) {
  using GetCall = ShardCall<v1::ShardGetRequest, v1::ShardGetResponse>;
  auto call = std::make_shared<GetCall>(context.environment->calls, context.Scope(), *plan.keys.shard_key,
                                        /*write=*/false, kGet);
  *call->request.mutable_key()->mutable_shard_key() = *std::move(plan.keys.shard_key);
  *call->request.mutable_key()->mutable_id() = *std::move(plan.keys.id);
  *call->request.mutable_filter() = std::move(plan.keys.filter);
  *call->request.mutable_projection() = std::move(plan.projection);
  *call->request.mutable_read() = read;
  call->request.set_now_ms(plan.keys.now_ms);
  call->then = [then = std::move(then)](CallEnd, const absl::Status& status, GetCall& call) {
    then(status, call.response);
  };
  call->Start();
}

absl::StatusOr<std::shared_ptr<Walk>> OpenScan(const StatementContext& context, std::function<MonotonicTime()> deadline,
                                               const std::string& token, v1::ShardScanRequest request,
                                               FilterPlan* keys) {
  Walk::Settings settings{context.environment->calls, context.Scope(), std::move(deadline)};
  std::deque<WalkPiece> pieces = PiecesOf(*keys);
  settings.scope.may_read_frozen = !token.empty();
  if (!token.empty()) TERRANE_RETURN_IF_ERROR(ResumeWalk(token, context.collection->id, &pieces, &keys->now_ms));
  request.set_now_ms(keys->now_ms);
  return WalkInKeyOrder(std::move(settings), std::move(pieces), kScan, std::move(request),
                        [plans = context.plans](v1::ShardScanResponse& page) {
                          if (plans != nullptr) plans->Add(page.plans());
                        });
}

bool IsSortedToken(const std::string& token) {
  v1::ShardSortedRequest place;
  return !token.empty() && place.ParseFromString(token) && place.has_order() && place.has_after();
}

void KeepIcuOfToken(const std::string& token, StatementContext* context) {
  v1::ShardSortedRequest place;
  if (!place.ParseFromString(token) || place.icu() == context->collection->icu) return;
  auto as_before = std::make_shared<OpenCollection>(*context->collection);
  as_before->icu = place.icu();
  context->collection = std::move(as_before);
}

absl::Status ResumeSorted(const std::string& token, CollectionId collection, v1::ShardSortedRequest* request) {
  const auto sort = request->sort().empty() ? document::SortOrder() : document::SortOrder::Parse(request->sort());
  if (!sort.ok()) return rpc::WithReason(sort.status(), v1::ErrorDetail::BAD_FILTER);
  if (token.empty()) return absl::OkStatus();
  v1::ShardSortedRequest place;
  const bool parsed = place.ParseFromString(token) && place.has_order() && place.has_after();
  const auto order = document::SortOrder::Parse(parsed ? place.order().fields() : "");
  if (!order.ok() || place.route().collection_id() != collection.value() ||
      sort->parts().size() > order->parts().size() ||
      !std::equal(sort->parts().begin(), sort->parts().end(), order->parts().begin())) {
    return Invalid(ErrorKind::kForeignResumeToken, "the resume token is not one of this collection and order");
  }
  if (place.now_ms() != 0) request->set_now_ms(place.now_ms());
  *request->mutable_order() = place.order();
  *request->mutable_after() = place.after();
  return absl::OkStatus();
}

std::string InFormat(v1::DocumentFormat format, std::string document) {
  return format == v1::EXTENDED_JSON ? document::ToRelaxedJson(document) : std::move(document);
}

PackedStrings InFormat(v1::DocumentFormat format, PackedStrings documents) {
  if (format != v1::EXTENDED_JSON) return documents;
  PackedStrings texts;
  for (const std::string_view one : documents) texts.Add(document::ToRelaxedJson(one));
  return texts;
}

std::string PreferredOrder(const OpenCollection& collection, const v1::SearchOptions& search, const FilterPlan& keys) {
  const bool has_hint = !search.hint_name().empty() || !search.hint_key().empty();
  if (!search.in_index_order() || has_hint || !keys.parsed) return "";
  return collection.PreferredOrder(*keys.parsed);
}

void PreferOrder(const std::string& order, v1::ShardSortedRequest* request) {
  request->mutable_order()->set_fields(order);
  request->set_prefers_order(true);
}

}  // namespace terrane::proxy
