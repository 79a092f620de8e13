#include "proxy/read/query_plan.h"

#include <utility>

#include "cluster/routing/range_proto.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/index/index_order.h"
#include "document/pipeline/needs.h"
#include "document/search/ranked_filter.h"
#include "document/sort_order.h"
#include "proxy/read/find_stream.h"
#include "proxy/read/resume_token.h"
#include "proxy/within_rights.h"

namespace terrane::proxy {
namespace {

void ChooseOrder(const OpenCollection& collection, const std::string& token, Query* query) {
  // With `ordered` and without an index, a restore asks for the order in which the shards store the documents.
  const bool wants_stored_order = !query->follows_keys && query->hint == "$natural";
  query->needs_order_of_ids = query->sort.empty() && !wants_stored_order && LacksNaturalOrder(collection, query->keys);
  if (query->sort.empty() && !token.empty()) {
    query->is_sorted = (query->options.in_index_order() || collection.pattern.is_spread()) && IsSortedToken(token);
  } else if (query->sort.empty() && HintsOrder(query->options)) {
    query->is_sorted = !query->keys.full_key();
  } else {
    if (query->sort.empty()) query->preferred = PreferredOrder(collection, query->options, query->keys);
    if (query->needs_order_of_ids && query->preferred.empty()) query->preferred = BsonOfIdOrder();
    query->is_sorted = !query->sort.empty() || !query->preferred.empty();
  }
}

}  // namespace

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

template <typename Request>
absl::StatusOr<Query> PlanQuery(const StatementContext& context, const Request& request) {
  TERRANE_RETURN_IF_ERROR(CheckRead(request.read()));
  const int64_t now_ms = context.NowMs();
  Query query;
  if (request.has_read()) query.read = request.read();
  TERRANE_ASSIGN_OR_RETURN(query.filter, VisibleFilter(context, request.format(), request.filter()));
  TERRANE_ASSIGN_OR_RETURN(query.keys, PlanFilter(context.collection->pattern, query.filter, now_ms));
  if constexpr (requires { request.projection(); }) {
    if (!request.projection().empty()) {
      TERRANE_ASSIGN_OR_RETURN(PlannedProjection planned,
                               PlanProjection(request.format(), request.projection(), query.filter, now_ms));
      if (planned.parsed.depends_on_statement()) query.keys.now_ms = now_ms;
      query.projection = std::move(planned.bson);
    }
    if (request.has_search()) query.options = request.search();
    if (query.options.has_keys()) query.keys.KeepOnly(routing::FromProto(query.options.keys()));
    if (query.keys.has_near) query.sort = document::NearestFirst();
    if constexpr (requires { request.sort(); }) {
      query.hint = request.hint();
      query.follows_keys = !request.ordered();
      TERRANE_ASSIGN_OR_RETURN(
          query.sort, request.ordered() ? "" : PlanSort(request.format(), request.sort(), query.filter, query.keys));
    }
    ChooseOrder(*context.collection, request.resume_token(), &query);
  } else {
    query.gives = Query::Gives::kCount;
  }
  return query;
}
template absl::StatusOr<Query> PlanQuery(const StatementContext&, const v1::FindRequest&);
template absl::StatusOr<Query> PlanQuery(const StatementContext&, const v1::FindOneRequest&);
template absl::StatusOr<Query> PlanQuery(const StatementContext&, const v1::CountRequest&);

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

v1::AggregateRequest AsPipeline(const std::string& collection, const Query& query, const Place& place) {
  using document::Builder;
  document::ArrayBuilder stages;
  const bool counts = query.gives == Query::Gives::kCount;
  if (!counts)
    stages.Add(Builder().Append(document::kCollationOperator, document::Collation::OfFilter(query.filter).Spec()));
  const bool uses_meta = document::MetaUsedBy(query.projection).any();
  const std::string filter = uses_meta ? document::WantingMeta(query.filter) : query.filter;
  if (!filter.empty()) stages.Add(Builder().AppendDocument("$match", filter));
  if (!query.sort.empty()) stages.Add(Builder().AppendDocument("$sort", query.sort));
  if (place.skip > 0) stages.Add(Builder().Append("$skip", place.skip));
  if (place.limit > 0) stages.Add(Builder().Append("$limit", place.limit));
  if (const std::string needed = query::ProjectionFor(query.projection); !needed.empty() && !uses_meta)
    stages.Add(Builder().AppendDocument("$project", needed));
  if (counts) stages.Add(Builder().Append("$count", "n"));
  v1::AggregateRequest request;
  request.set_collection(collection);
  request.set_pipeline(stages.Finish());
  request.set_projection(query.projection);
  request.set_allow_disk_use(!query.options.without_disk());
  *request.mutable_read() = query.read;
  *request.mutable_search() = query.options;
  if (!query.hint.empty()) request.mutable_search()->set_hint_name(query.hint);
  return request;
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

bool LacksNaturalOrder(const OpenCollection& collection, const FilterPlan& keys) {
  return !collection.pattern.IsNaturalOrder(keys.ranges);
}

const std::string& BsonOfIdOrder() {
  static const auto* const bson = new std::string(document::OrderOfIds().ToBson());
  return *bson;
}

std::string PreferredOrder(const OpenCollection& collection, const v1::SearchOptions& search, const FilterPlan& keys) {
  const bool has_hint = !search.hint_name().empty() || !search.hint_key().empty();
  if (!search.in_index_order() || has_hint || !keys.parsed) return "";
  return collection.PreferredOrder(*keys.parsed);
}

}  // namespace terrane::proxy
