// What Find and FindOne share: the parsed request, and the tokens with which a search continues.
#pragma once

#include <chrono>
#include <deque>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/packed_strings.h"
#include "document/projection.h"
#include "proxy/route/key_order.h"
#include "proxy/route/replaced.h"
#include "proxy/route/router.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// A search that finds nothing for this long sends an answer, to show that it is still running.
inline constexpr std::chrono::seconds kSignOfLife{1};

struct FindPlan {
  FilterPlan keys;
  // BSON, for reading ranges. Unlike `keys.filter`, it also tests shard key and _id, because a range may contain other
  // documents than the one that a full key names.
  std::string filter;
  // BSON; empty: whole documents. The shards apply it, because they know what the filter has matched.
  std::string projection;
};

// kInvalidArgument with BAD_FILTER: the filter, projection or read mode is unknown or wrong.
absl::StatusOr<FindPlan> PlanFind(const StatementContext& context, v1::DocumentFormat format, const std::string& filter,
                                  const std::string& projection, const v1::ReadOptions& read);
template <typename Request>
absl::StatusOr<FindPlan> PlanFind(const StatementContext& context, const Request& request) {
  return PlanFind(context, request.format(), request.filter(), request.projection(), request.read());
}

struct PlannedProjection {
  std::string bson;  // empty: whole documents
  document::Projection parsed;
};

// `filter` is the BSON of the filter that the documents match, or empty; `now_ms` is $$NOW in it. kInvalidArgument with
// BAD_FILTER: the projection is wrong, or does not fit the filter.
absl::StatusOr<PlannedProjection> PlanProjection(v1::DocumentFormat format, const std::string& projection,
                                                 std::string_view filter, int64_t now_ms);

// A token with which a client continues this search. Clients cannot read it. It stays valid when chunks move or are
// split.
std::string ResumeTokenOf(CollectionId collection, const std::optional<WalkPiece>& rest, int64_t now_ms);

// Reads the one document that the filter names.
void GetDocument(const StatementContext& context, FindPlan plan, const v1::ReadOptions& read,
                 std::function<void(const absl::Status&, v1::ShardGetResponse&)> then);
// A search in key order, after `token` unless that is empty. Then keys->now_ms becomes that of the first request.
// kInvalidArgument: it is not a token, or belongs to another collection.
absl::StatusOr<std::shared_ptr<Walk>> OpenScan(const StatementContext& context, std::function<MonotonicTime()> deadline,
                                               const std::string& token, v1::ShardScanRequest request,
                                               FilterPlan* keys);
bool IsSortedToken(const std::string& token);
// Checks the sort of the request, if it has one, and lets it continue after a WalkPage::sorted_token unless that is empty.
absl::Status ResumeSorted(const std::string& token, CollectionId collection, v1::ShardSortedRequest* request);

// Converts a document from a shard to the client's format.
std::string InFormat(v1::DocumentFormat format, std::string document);
PackedStrings InFormat(v1::DocumentFormat format, PackedStrings documents);

// For a request without a sort: as OpenCollection::PreferredOrder, if its options allow that.
std::string PreferredOrder(const OpenCollection& collection, const v1::SearchOptions& search, const FilterPlan& keys);
void PreferOrder(const std::string& order, v1::ShardSortedRequest* request);

// A search that began before a resharding continues in the old collection. `Token` is the message in a resume token.
template <typename Token>
absl::Status FollowToken(const std::string& bytes, StatementContext* context) {
  const CollectionId replaced = context->collection->replaces;
  if (bytes.empty() || replaced.value() == 0) return absl::OkStatus();
  Token token;
  if (!token.ParseFromString(bytes) || token.route().collection_id() != replaced.value()) return absl::OkStatus();
  context->collection = context->environment->catalog->Frozen(*context->collection);
  return context->collection != nullptr ? absl::OkStatus() : FrozenCollectionIsGone();
}

// A sorted search continues with the ICU that has made the sort keys in its token.
void KeepIcuOfToken(const std::string& token, StatementContext* context);

// The BSON of a request's sort, or of the order that $near implies. Empty: there is none.
absl::StatusOr<std::string> PlanSort(v1::DocumentFormat format, const std::string& sort, std::string_view filter,
                                     const FilterPlan& keys);

}  // namespace terrane::proxy
