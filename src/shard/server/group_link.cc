#include "shard/server/group_link.h"

#include <fstream>

#include "common/base/status.h"
#include "common/runtime/process.h"

namespace terrane::shard {

std::string GroupLink::KnownCluster() const {
  if (!options_.cluster.empty()) return options_.cluster;
  std::ifstream file(ClusterFile());
  std::string cluster;
  file >> cluster;
  return cluster;
}

absl::Status GroupLink::Find() {
  cluster_ = KnownCluster();
  name_.Learn(cluster_);
  if (cluster_.empty()) {
    return HasPeers() ? InvalidArgument("a group of several replicas needs --cluster") : absl::OkStatus();
  }
  transport_ = replication::MakeGrpcTransport(
      {.identity = IdentityIn(cluster_),
       .members = options_.members,
       .tls = options_.tls,
       .feature_level = options_.feature_level,
       .checkpoint_bytes_per_second = static_cast<uint64_t>(options_.checkpoint_bytes_per_second),
       .peers = options_.peers,
       .start_again = options_.start_alone});
  return absl::OkStatus();
}

absl::Status GroupLink::Remember(const std::string& cluster) {
  name_.Learn(cluster);
  return WriteFileDurably(ClusterFile(), cluster + "\n");
}

replication::Identity GroupLink::IdentityIn(const std::string& cluster) const {
  return {.cluster = cluster, .group = options_.shard, .replica = options_.replica};
}

}  // namespace terrane::shard
