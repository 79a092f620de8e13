#include "net/rpc/leader_tracker.h"

#include <algorithm>

#include "net/rpc/status.h"

namespace terrane::rpc {

void LeaderTracker::SetEndpoints(std::vector<std::string> endpoints) {
  std::lock_guard lock(mutex_);
  if (endpoints == endpoints_) return;
  endpoints_ = std::move(endpoints);
  next_ = 0;
  if (std::find(endpoints_.begin(), endpoints_.end(), leader_) == endpoints_.end()) leader_.clear();
}

std::string LeaderTracker::Current() const {
  std::lock_guard lock(mutex_);
  if (!leader_.empty()) return leader_;
  return endpoints_.empty() ? std::string() : endpoints_[next_ % endpoints_.size()];
}

void LeaderTracker::Learn(std::string_view leader) {
  std::lock_guard lock(mutex_);
  leader_ = leader;
}

bool LeaderTracker::Failed(std::string_view endpoint, const absl::Status& status) {
  if (absl::IsUnimplemented(status)) {
    // A server may have passed on the hint of another service.
    std::lock_guard lock(mutex_);
    if (leader_ != endpoint || endpoints_.empty() || std::ranges::count(endpoints_, leader_) > 0) return false;
    leader_.clear();
    return true;
  }
  if (status.code() != absl::StatusCode::kUnavailable && status.code() != absl::StatusCode::kDeadlineExceeded)
    return false;
  const auto detail = DetailOf(status);
  std::lock_guard lock(mutex_);
  const std::string current = !leader_.empty()     ? leader_
                              : endpoints_.empty() ? std::string()
                                                   : endpoints_[next_ % endpoints_.size()];
  if (endpoint != current) return false;
  if (detail && detail->reason() == v1::ErrorDetail::NOT_LEADER && !detail->leader_endpoint().empty() &&
      detail->leader_endpoint() != endpoint) {
    leader_ = detail->leader_endpoint();
    return true;
  }
  // With any other reason, this endpoint is the leader and refuses only this request.
  if (detail && detail->reason() != v1::ErrorDetail::NOT_LEADER && detail->reason() != v1::ErrorDetail::UNKNOWN)
    return false;
  if (!leader_.empty()) {
    // Continue with the endpoint after the failed one.
    for (size_t i = 0; i < endpoints_.size(); ++i) {
      if (endpoints_[i] == leader_) next_ = i;
    }
    leader_.clear();
  }
  ++next_;
  return false;
}

}  // namespace terrane::rpc
