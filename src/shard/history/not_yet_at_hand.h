// The answer to a snapshot while its shard fetches or indexes old versions.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::shard {

// The proxy repeats the request, as for any other part of a move.
inline absl::Status NotYetAtHand(std::string_view why) {
  return rpc::WithReason(Unavailable(why), terrane::v1::ErrorDetail::CHUNK_MOVING);
}

}  // namespace terrane::shard
