#include "proxy/read/find_plan.h"

#include <utility>

#include "common/status.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "rpc/status.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

absl::StatusOr<FindPlan> PlanFind(const StatementContext& context, v1::DocumentFormat format, const std::string& filter,
                                  const std::string& projection, const v1::ReadOptions& read) {
  TERRANE_RETURN_IF_ERROR(CheckRead(read));
  const int64_t now_ms = context.NowMs();
  FindPlan plan;
  TERRANE_ASSIGN_OR_RETURN(plan.filter, ToBson(format, filter, "filter", v1::ErrorDetail::BAD_FILTER));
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
  auto parsed = document::Projection::Parse(planned.bson);
  if (!parsed.ok()) return rpc::WithReason(parsed.status(), v1::ErrorDetail::BAD_FILTER);
  planned.parsed = *std::move(parsed);
  if (!planned.parsed.uses_match()) return planned;
  document::Filter matched;
  if (!filter.empty()) {
    TERRANE_ASSIGN_OR_RETURN(matched, document::Filter::Parse(filter, now_ms));
  }
  TERRANE_RETURN_IF_ERROR(rpc::WithReason(planned.parsed.CheckFilter(matched), v1::ErrorDetail::BAD_FILTER));
  return planned;
}

// A serialized ShardScanRequest: route.collection_id, range.min as the place where the search continues, and the resume
// key if that place is after a document. Without a range, the search has reached its end.
std::string ResumeTokenOf(CollectionId collection, const std::deque<WalkPiece>& pieces, int64_t now_ms) {
  v1::ShardScanRequest token;
  token.set_now_ms(now_ms);
  token.mutable_route()->set_collection_id(collection.value());
  if (!pieces.empty()) {
    token.mutable_range()->set_min(pieces.front().range.min);
    token.set_resume(pieces.front().resume);
  }
  return token.SerializeAsString();
}

absl::Status ResumeWalk(const std::string& token_bytes, CollectionId collection, std::deque<WalkPiece>* pieces,
                        int64_t* now_ms) {
  v1::ShardScanRequest token;
  const auto is_resume_key = [&token] {
    const auto key = routing::DecodeResume(token.resume());
    return key && key->shard_key == token.range().min();
  };
  if (!token.ParseFromString(token_bytes) || token.route().collection_id() != collection.value() ||
      (!token.resume().empty() && !is_resume_key())) {
    return InvalidArgument("the resume token is not one of this collection");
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

std::string InFormat(v1::DocumentFormat format, std::string document) {
  return format == v1::EXTENDED_JSON ? document::ToRelaxedJson(document) : std::move(document);
}

}  // namespace terrane::proxy
