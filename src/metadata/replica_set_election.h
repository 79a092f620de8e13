// Names one of the proxies that pose as a MongoDB replica set as its primary. Every proxy serves every request, so a wrong
// choice costs no data, and nothing is stored. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/base/clock.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

class ReplicaSetElection {
 public:
  static constexpr std::chrono::seconds kSilence{2};  // after which a proxy counts as gone

  v1::ReplicaSetView Heartbeat(const v1::ReplicaSetHeartbeatRequest& request, MonotonicTime now, WallTime wall);

 private:
  std::map<std::string, MonotonicTime> heard_;
  std::set<std::string> declining_;  // among those
  std::string primary_;
  uint64_t election_ = 0;
};

}  // namespace terrane::metadata
