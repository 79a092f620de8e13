// The tokens with which a search continues. Clients cannot read them. Errors are kInvalidArgument: it is no token of this
// collection and order.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "common/base/status.h"
#include "proxy/route/walk_piece.h"
#include "proxy/statement.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// `began`: as in SearchOptions.
std::string TokenInKeyOrder(CollectionId collection, const std::optional<WalkPiece>& rest, int64_t now_ms,
                            uint64_t began);
// Removes everything before the token from the pieces. Returns the token.
absl::StatusOr<v1::ShardScanRequest> PassTo(const std::string& token, CollectionId collection,
                                            std::deque<WalkPiece>* pieces);

// Both do nothing with an empty token.
template <typename Request>
absl::Status ResumeInKeyOrder(const std::string& token, CollectionId collection, std::deque<WalkPiece>* pieces,
                              Request* request) {
  if (token.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const v1::ShardScanRequest place, PassTo(token, collection, pieces));
  request->mutable_search()->set_began(place.search().began());
  if constexpr (requires { request->now_ms(); }) {
    if (place.now_ms() != 0) request->set_now_ms(place.now_ms());
  }
  return absl::OkStatus();
}
absl::Status ResumeSorted(const std::string& token, CollectionId collection, v1::ShardSortedRequest* request);

bool IsSortedToken(const std::string& token);
// A search that began before a resharding continues in the old collection, and a sorted one with the ICU of its sort keys.
absl::Status FollowToken(const std::string& token, StatementContext* context);

}  // namespace terrane::proxy
