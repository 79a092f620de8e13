// Makes a Query of a request. Errors are kInvalidArgument with BAD_FILTER.
#pragma once

#include <string>
#include <string_view>

#include "document/projection.h"
#include "proxy/read/search.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// `request` is a FindRequest, FindOneRequest or CountRequest.
template <typename Request>
absl::StatusOr<Query> PlanQuery(const StatementContext& context, const Request& request);

struct PlannedProjection {
  std::string bson;  // empty: whole documents
  document::Projection parsed;
};
// `filter` is the BSON of the filter that the documents match, or empty; `now_ms` is $$NOW in it.
absl::StatusOr<PlannedProjection> PlanProjection(v1::DocumentFormat format, const std::string& projection,
                                                 std::string_view filter, int64_t now_ms);

// The BSON of a request's sort, or of the order that $near implies. Empty: there is none.
absl::StatusOr<std::string> PlanSort(v1::DocumentFormat format, const std::string& sort, std::string_view filter,
                                     const FilterPlan& keys);
// Whether the matches must be put into the order of `_id`, because the collection is spread by a hash.
bool LacksNaturalOrder(const OpenCollection& collection, const FilterPlan& keys);
const std::string& BsonOfIdOrder();
// For a request without a sort: as OpenCollection::PreferredOrder, if its options allow that.
std::string PreferredOrder(const OpenCollection& collection, const v1::SearchOptions& search, const FilterPlan& keys);

// The same query, for a view or for a sort that the shards cannot do.
v1::AggregateRequest AsPipeline(const std::string& collection, const Query& query, const Place& place);

// Converts documents from a shard to the client's format.
std::string InFormat(v1::DocumentFormat format, std::string document);
PackedStrings InFormat(v1::DocumentFormat format, PackedStrings documents);

}  // namespace terrane::proxy
