// A node's calls to the service NodeHeartbeats.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/rpc/channel.h"
#include "server/node/node.h"
#include "server/node/node_file.h"
#include "terrane/v1/node_links.pb.h"

namespace terrane::rpc {
class LeaderClient;
}

namespace terrane::node {

// Thread-safe.
class HeartbeatLink {
 public:
  HeartbeatLink(const NodeOptions& options, std::vector<std::string> metadata, const rpc::ChannelOptions& channels);
  ~HeartbeatLink();

  // Adds what `file` says to the request, and blocks for at most `limit`. kFailedPrecondition: the node must not serve.
  // kUnimplemented: the cluster does not know nodes yet.
  absl::StatusOr<v1::NodeHeartbeatResponse> Beat(const NodeFile& file, v1::NodeHeartbeatRequest request,
                                                 std::chrono::milliseconds limit);
  void SetMetadata(std::vector<std::string> endpoints);
  // Ends running and later calls soon.
  void Cancel();

 private:
  const std::string failure_domain_;
  const std::string region_;
  const MonotonicTime started_;
  const bool could_found_;
  rpc::ChannelPool pool_;
  const std::unique_ptr<rpc::LeaderClient> client_;
};

// For a node with an empty directory: gets its number. If `file` has no shard, it waits a moment for the node planner, so that
// the node starts with its first roles. kAborted: the node that it was to replace may be alive.
absl::StatusOr<NodeFile> RegisterNewNode(const NodeOptions& options, NodeFile file);

}  // namespace terrane::node
