// A write with several chunks runs as one part for each of them. Pure.
#pragma once

#include <span>

#include "absl/status/status.h"
#include "net/rpc/status.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// The route of one of the request's `others`, with all that the first route says about the request.
inline terrane::v1::Route RouteOfOther(const terrane::v1::ShardWriteRequest& request, int other) {
  terrane::v1::Route route = request.route();
  route.set_copy_id(request.others(other).copy_id());
  route.set_token(request.others(other).token());
  *route.mutable_range() = request.others(other).range();
  return route;
}

// The answer of the request. A part that has failed is sent again as the first one, and then gets its error.
inline absl::Status AnswerOfParts(std::span<const absl::Status> parts, bool has_done_any) {
  for (const absl::Status& part : parts) {
    if (!part.ok() && rpc::ReasonOf(part) == terrane::v1::ErrorDetail::OUTCOME_UNKNOWN) return part;
  }
  return has_done_any ? absl::OkStatus() : parts[0];
}

}  // namespace terrane::shard
