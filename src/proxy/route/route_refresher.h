// Asks the metadata service for the routes.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "common/base/clock.h"

namespace terrane::proxy {

// Thread-safe.
class RouteRefresher {
 public:
  virtual ~RouteRefresher() = default;

  // Calls then(status) when the table is at least as new as the metadata service was at the time of this call. So the
  // call never joins a refresh that is already running, but all calls in the meantime share the next one (trap T35).
  // After an error the table is unchanged. kDeadlineExceeded: no answer before `deadline`. `then` is called exactly
  // once, on another thread, and must not block.
  virtual void Refresh(MonotonicTime deadline, std::function<void(absl::Status)> then) = 0;
  // Starts a refresh, unless one is waiting or running.
  virtual void RefreshIfIdle() = 0;
};

}  // namespace terrane::proxy
