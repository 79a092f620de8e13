// Decides what to do after a shard's error. The only place in the proxy that decides on retries. Pure.
#pragma once

#include <optional>

#include "absl/status/status.h"
#include "terrane/v1/common.pb.h"

namespace terrane::proxy {

enum class NextMove {
  kReturn,  // return the error to the caller
  // The shard names another owner, or corrects the route: store the new route and send again.
  kLearnRoute,
  // The route is out of date, and the shard does not know the owner: ask the metadata service.
  kRefreshRoute,
  kHold,  // the chunk is being switched: wait for a greater token
  // The shard does not know yet what the proxy knows, or the outcome is unknown: send the same again after a pause.
  kPause,
  kAllowArrays,   // let the metadata service allow arrays in the field of the spread, and send again
  kSendAgain,     // the shard has waited for a lock already, so no pause is needed
  kOtherReplica,  // the replica does not lead, is gone, or is damaged: find the leader
};

// `status` is not OK. `repeatable`: the request only reads or has a RetryId, so it can be sent again after an unknown
// outcome. `replicated`: the shard has other replicas.
NextMove Decide(const absl::Status& status, const std::optional<v1::ErrorDetail>& detail, bool repeatable,
                bool replicated = false);

// Whether a write may have been applied although a shard, or the connection to it, gave this error.
bool MayBeApplied(const absl::Status& status, const std::optional<v1::ErrorDetail>& detail);

// The error for an application. Errors about routes become UNAVAILABLE, which tells it what to do.
absl::Status ForApplication(const absl::Status& status);

}  // namespace terrane::proxy
