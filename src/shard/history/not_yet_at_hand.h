// The answer to a snapshot while its shard fetches or indexes old versions.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "common/status.h"
#include "rpc/status.h"

namespace terrane::shard {

// That work takes as long as the versions are many. With a claim, a proxy repeats the request beyond its default deadline,
// as it does for a lock.
inline absl::Status NotYetAtHand(std::string_view why) {
  terrane::v1::ErrorDetail detail;
  detail.set_reason(terrane::v1::ErrorDetail::CHUNK_MOVING);
  detail.set_claim(1);
  return rpc::WithDetail(Unavailable(why), detail);
}

}  // namespace terrane::shard
