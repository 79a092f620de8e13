// The gRPC services of the admin API, and the balancer and the node planner, which use the same frontends.
#pragma once

#include <memory>
#include <vector>

#include "common/runtime/metrics.h"
#include "net/rpc/channel.h"

namespace grpc {
class Service;
}
namespace terrane::migration {
class Coordinator;
}

namespace terrane::metadata {

class CollectionBackend;
class Node;
class OldDiskCheck;

// Thread-safe.
class ClusterService {
 public:
  // All must outlive this object.
  ClusterService(Node* node, migration::Coordinator* coordinator, CollectionBackend* backend,
                 const OldDiskCheck* old_disk, rpc::ChannelPool* pool);
  ~ClusterService();

  std::vector<grpc::Service*> services();
  // For the heartbeats of nodes and the reports of proxies. No proxy passes their calls on.
  std::vector<grpc::Service*> inner_services();
  // Starts balancer and node planner. Call it once, when the node has its log.
  void Start();
  // Counts what `terrane status` would report. Call it on the leader. Does not block.
  void WriteMetrics(metrics::Page* page);
  // Ends running and later calls that wait for shards, soon, with kUnavailable. The reason is OUTCOME_UNKNOWN if a
  // shard may have carried out the request. Calls through the node's ShardGateway are not ended.
  void Cancel();
  // Call it after the server was shut down. May be called twice.
  void Stop();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace terrane::metadata
