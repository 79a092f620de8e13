// The ShardHost of a server. This class opens its store and its log as the server's options say, and tells the other parts
// what the log knows about the group. Until the log is open, the answers come from the options.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/hybrid_clock.h"
#include "migration/transfer/peer_replicas.h"
#include "net/rpc/channel.h"
#include "raft/replication/file_system.h"
#include "raft/replication/grpc_transport.h"
#include "raft/replication/replicated_log.h"
#include "shard/server/server.h"
#include "shard/server/shard_host.h"
#include "storage/disk_watch.h"

namespace terrane::shard {

// Thread-safe after OpenHost. Only log() and Stop may be called unless that has succeeded.
class LocalReplica {
 public:
  // `peer_pool` has the channels to the other replicas of this shard. All must outlive this object.
  LocalReplica(const ShardServerOptions* options, HybridClock* hybrid, rpc::ChannelPool* peer_pool)
      : options_(*options), hybrid_(hybrid), peer_pool_(peer_pool) {}

  // `host` brings the clock and the callbacks into other parts; this function sets the rest. The replica serves only once
  // it is admitted (Proposer::SetAdmitted).
  absl::Status OpenHost(ShardHost::Options host);
  // Admits the replica unless it is the only voter. `describe` adds to what the replica tells its peers about its condition.
  absl::Status OpenLog(replication::Identity identity, replication::GrpcTransport* transport,
                       std::function<void(terrane::v1::ReplicaCondition*)> describe);
  void Stop();

  ShardHost& host() const { return *host_; }
  // Null while the log is not open.
  replication::ReplicatedLog* log() const { return host_ ? host_->proposer().log() : nullptr; }

  // Makes a client of the other replicas, which follows the changes of the group.
  std::unique_ptr<PeerReplicas> ConnectPeers() const;
  // Returns OK if targets of moves should read from this replica, because it follows a leader.
  absl::Status Follows() const;
  Position Committed() const;
  // For data that differs from the others' although it is sound. It is set aside, because it may be the right one. Returns
  // false if there is no other voter.
  bool StartAgainFromPeers(const absl::Status& why) const;

 private:
  // The other replicas of this shard, by the current configuration.
  std::vector<PeerReplica> Others() const;
  // Empty if this replica leads or knows no leader.
  std::string LeaderEndpoint() const;

  const ShardServerOptions& options_;
  HybridClock* const hybrid_;
  rpc::ChannelPool* const peer_pool_;
  std::unique_ptr<replication::FileSystem> faulty_files_;  // for the log, if there are disk_faults
  const std::shared_ptr<storage::DiskWatch> disk_watch_ = std::make_shared<storage::DiskWatch>();
  bool has_hard_links_ = true;
  std::unique_ptr<ShardHost> host_;
};

}  // namespace terrane::shard
