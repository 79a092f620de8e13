// What a proxy allows the requests of its clients.
#pragma once

#include <chrono>
#include <cstdint>

namespace terrane::access {

// docs/reference/settings.md explains them. 0: no limit.
struct RequestLimits {
  int64_t max_requests = 10'000;
  int64_t max_requests_per_user = 0;
  std::chrono::milliseconds max_request_time{0};
  std::chrono::milliseconds max_queue_time{50};
  std::chrono::milliseconds slow_request{100};
};

}  // namespace terrane::access
