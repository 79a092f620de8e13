#include "proxy/read/resume_token.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/resume_key.h"
#include "common/base/error_kind.h"
#include "document/sort_order.h"
#include "proxy/route/replaced.h"

namespace terrane::proxy {

// A serialized ShardScanRequest: route.collection_id, range.min as the place where the search continues, and the resume
// key if that place is after a document. Without a range, the search has reached its end.
std::string TokenInKeyOrder(CollectionId collection, const std::optional<WalkPiece>& rest, int64_t now_ms,
                            uint64_t began) {
  v1::ShardScanRequest token;
  token.set_now_ms(now_ms);
  token.mutable_route()->set_collection_id(collection.value());
  if (rest) {
    token.mutable_range()->set_min(rest->range.min);
    token.set_resume(rest->resume);
    if (began != 0) token.mutable_search()->set_began(began);
  }
  return token.SerializeAsString();
}

absl::StatusOr<v1::ShardScanRequest> PassTo(const std::string& token, CollectionId collection,
                                            std::deque<WalkPiece>* pieces) {
  v1::ShardScanRequest place;
  const auto is_resume_key = [&place] {
    const auto key = routing::DecodeResume(place.resume());
    return key && key->shard_key == place.range().min();
  };
  if (!place.ParseFromString(token) || place.route().collection_id() != collection.value() ||
      (!place.resume().empty() && !is_resume_key())) {
    return Invalid(ErrorKind::kForeignResumeToken, "the resume token is not one of this collection");
  }
  const KeyRange ahead{place.range().min(), std::nullopt};
  for (WalkPiece& piece : *pieces) piece.range = piece.range.Intersect(ahead);
  std::erase_if(*pieces, [&place](const WalkPiece& piece) { return !place.has_range() || piece.range.Empty(); });
  if (!pieces->empty() && pieces->front().range.min == ahead.min) pieces->front().resume = place.resume();
  return place;
}

absl::Status ResumeSorted(const std::string& token, CollectionId collection, v1::ShardSortedRequest* request) {
  if (token.empty()) return absl::OkStatus();
  const auto sort = request->sort().empty() ? document::SortOrder() : document::SortOrder::Parse(request->sort());
  v1::ShardSortedRequest place;
  const bool parsed = place.ParseFromString(token) && place.has_order() && place.has_after();
  const auto order = document::SortOrder::Parse(parsed ? place.order().fields() : "");
  if (!sort.ok() || !order.ok() || place.route().collection_id() != collection.value() ||
      sort->parts().size() > order->parts().size() ||
      !std::equal(sort->parts().begin(), sort->parts().end(), order->parts().begin())) {
    return Invalid(ErrorKind::kForeignResumeToken, "the resume token is not one of this collection and order");
  }
  if (place.now_ms() != 0) request->set_now_ms(place.now_ms());
  *request->mutable_order() = place.order();
  *request->mutable_after() = place.after();
  return absl::OkStatus();
}

bool IsSortedToken(const std::string& token) {
  v1::ShardSortedRequest place;
  return !token.empty() && place.ParseFromString(token) && place.has_order() && place.has_after();
}

absl::Status FollowToken(const std::string& token, StatementContext* context) {
  v1::ShardSortedRequest sorted;
  v1::ShardScanRequest scan;
  const bool is_sorted = IsSortedToken(token) && sorted.ParseFromString(token);
  if (!is_sorted && !scan.ParseFromString(token)) return absl::OkStatus();
  const CollectionId named((is_sorted ? sorted.route() : scan.route()).collection_id());
  if (named.value() != 0 && named == context->collection->replaces) {
    context->collection = context->environment->catalog->Frozen(*context->collection);
    if (context->collection == nullptr) return FrozenCollectionIsGone();
  }
  if (!is_sorted || sorted.icu() == context->collection->icu) return absl::OkStatus();
  auto as_before = std::make_shared<OpenCollection>(*context->collection);
  as_before->icu = sorted.icu();
  context->collection = std::move(as_before);
  return absl::OkStatus();
}

}  // namespace terrane::proxy
