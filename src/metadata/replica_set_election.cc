#include "metadata/replica_set_election.h"

#include <algorithm>

namespace terrane::metadata {

v1::ReplicaSetView ReplicaSetElection::Heartbeat(const v1::ReplicaSetHeartbeatRequest& request, MonotonicTime now,
                                                 WallTime wall) {
  std::erase_if(heard_, [now](const auto& one) { return now - one.second > kSilence; });
  // Another metadata node has led until now. Drivers should not notice that.
  if (const v1::ReplicaSetView& known = request.known();
      known.election() > election_ || (heard_.empty() && known.election() == election_)) {
    election_ = known.election();
    primary_ = known.primary();
    for (const std::string& host : known.hosts()) heard_.try_emplace(host, now);
  }
  heard_[request.address()] = now;
  if (request.leaves()) heard_.erase(request.address());
  std::erase_if(declining_,
                [&](const std::string& host) { return host == request.address() || !heard_.contains(host); });
  if (request.declines()) declining_.insert(request.address());
  const bool is_vacant = !heard_.contains(primary_);
  // A set without a primary would take no writes, so one that declines is better than none.
  const bool takes_over =
      request.declines() ? is_vacant && declining_.size() == heard_.size() : is_vacant || declining_.contains(primary_);
  if (!request.leaves() && takes_over) {
    primary_ = request.address();
    // Drivers remember the greatest number, also when the whole cluster restarts.
    election_ = std::max(election_ + 1, static_cast<uint64_t>(wall.count()));
  }
  v1::ReplicaSetView view;
  for (const auto& [host, time] : heard_) view.add_hosts(host);
  view.set_primary(primary_);
  view.set_election(election_);
  view.set_me(request.address());
  return view;
}

}  // namespace terrane::metadata
