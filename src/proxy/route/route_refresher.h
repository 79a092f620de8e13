// Asks the metadata service for the routes.
#pragma once

#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/ids.h"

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
  // A cursor has read the old documents of a resharded collection, so the metadata service should keep them.
  virtual void NoteOldRead(CollectionId /*collection*/) {}

  // Whether the metadata service has been silent for longer than an election takes. A refresh would probably fail.
  virtual bool IsServiceAway() const { return false; }
  // As Refresh, for a read that is content with the known routes while the service is away. Then `then` gets OK, perhaps
  // during this call.
  void RefreshUnlessAway(MonotonicTime deadline, std::function<void(absl::Status)> then) {
    if (IsServiceAway()) return then(absl::OkStatus());
    Refresh(deadline, [this, then = std::move(then)](const absl::Status& status) {
      then(IsServiceAway() ? absl::OkStatus() : status);
    });
  }
};

}  // namespace terrane::proxy
