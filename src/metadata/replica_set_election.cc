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
  if (!request.leaves() && !heard_.contains(primary_)) {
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
