// How long a RetryId protects a write from a second effect.
#pragma once

#include <chrono>

namespace terrane::rpc {

// Shards remember for 30 minutes what a statement has changed (ShardHost::Options::retry_lifetime). Clients and proxies
// reuse a RetryId or a resume token for this shorter time only. The rest allows for clocks that differ and for the time
// that the repeated statement takes.
inline constexpr std::chrono::minutes kRetryIdProtects{20};

}  // namespace terrane::rpc
