// Chooses which replica of a service to ask, if only the leader answers. Thread-safe.
#pragma once

#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace terrane::rpc {

class LeaderTracker {
 public:
  LeaderTracker() = default;
  explicit LeaderTracker(std::vector<std::string> endpoints) : endpoints_(std::move(endpoints)) {}

  // Replaces the list. The assumed leader stays if the new list contains it.
  void SetEndpoints(std::vector<std::string> endpoints);
  // The endpoint to ask now. Empty if none is known.
  std::string Current() const;
  // This endpoint is known to lead.
  void Learn(std::string_view leader);
  // `endpoint` has answered with an error, or not at all. NOT_LEADER with a hint selects the named endpoint. Any other
  // UNAVAILABLE or DEADLINE_EXCEEDED selects the next one in the list. Other errors change nothing, and neither do
  // errors of an endpoint that is no longer the current one. Returns true if the next attempt goes to an endpoint that
  // was named as the leader, so that it need not wait. An endpoint outside the list that answers UNIMPLEMENTED
  // is forgotten, which also returns true.
  bool Failed(std::string_view endpoint, const absl::Status& status);

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> endpoints_;
  std::string leader_;  // assumed; empty: unknown
  size_t next_ = 0;     // index in endpoints_; used while leader_ is empty
};

}  // namespace terrane::rpc
