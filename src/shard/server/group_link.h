// The cluster that a replica belongs to, and its transport to the other members of its Raft group. A replica without peers
// may start without knowing its cluster. The metadata service then names it, and the file `cluster` keeps it for later starts.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "common/runtime/cluster_name.h"
#include "raft/replication/grpc_transport.h"
#include "raft/replication/replicated_log.h"
#include "shard/server/server.h"

namespace terrane::shard {

// Thread-safe after Find.
class GroupLink {
 public:
  // `options` must outlive this object.
  explicit GroupLink(const ShardServerOptions* options) : options_(*options) {}

  // Finds out the cluster, and makes the transport if it is known. kInvalidArgument: there are peers, but no cluster.
  absl::Status Find();
  // Writes the cluster to the directory, durably. Of what this object returns, only name() changes.
  absl::Status Remember(const std::string& cluster);

  // Whether the options name other replicas.
  bool HasPeers() const { return options_.members.size() > 1 || options_.join; }
  replication::Identity IdentityIn(const std::string& cluster) const;
  // Empty if Find did not know it. The transport is then null.
  const std::string& cluster() const { return cluster_; }
  replication::GrpcTransport* transport() const { return transport_.get(); }
  // The cluster of Find or Remember.
  const ClusterName& name() const { return name_; }

 private:
  std::filesystem::path ClusterFile() const { return options_.directory / "cluster"; }
  std::string KnownCluster() const;

  const ShardServerOptions& options_;
  std::string cluster_;
  ClusterName name_;
  std::unique_ptr<replication::GrpcTransport> transport_;
};

}  // namespace terrane::shard
