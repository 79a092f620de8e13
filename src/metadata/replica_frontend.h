// Changes the replicas of a shard: checks the request and calls the shard's leader.
#pragma once

#include <mutex>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "metadata/node.h"
#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::rpc {
class LeaderClient;
}

namespace terrane::metadata {

// Thread-safe. Call it on the metadata service's leader. Calls block until the shard's leader has answered, and follow
// a change of that leader. Errors: kNotFound, there is no such shard or replica; kFailedPrecondition with
// REPLICA_CONFLICT, the shard's leader refuses, and says why. If the outcome of a StepDown is unknown, it is not
// repeated, and the error is kUnavailable or kDeadlineExceeded.
class ReplicaFrontend {
 public:
  // Both must outlive this object. `pool` is used for calls to shards.
  ReplicaFrontend(Node* node, rpc::ChannelPool* pool) : node_(*node), pool_(pool) {}

  absl::StatusOr<v1::ChangeReplicaResponse> ChangeReplica(const v1::ChangeReplicaRequest& request,
                                                          MonotonicTime deadline);
  absl::StatusOr<v1::StepDownResponse> StepDown(const v1::StepDownRequest& request, MonotonicTime deadline);

  // Ends running and later calls to shards soon, with kUnavailable. The reason is OUTCOME_UNKNOWN if the shard may have
  // carried out the request, or still may. The client can ask another node.
  void Cancel();

 private:
  template <typename Method, typename Request, typename Response>
  absl::Status CallLeader(const std::string& shard, MonotonicTime deadline, Method method, const Request& request,
                          Response* response, bool repeatable);

  Node& node_;
  rpc::ChannelPool* const pool_;
  std::mutex mutex_;
  bool cancelled_ = false;
  std::set<rpc::LeaderClient*> running_;  // used by running calls
};

}  // namespace terrane::metadata
