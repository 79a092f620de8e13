// What a replica offers on the network: its gRPC services and frame methods, the objects that do their work, and the server.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/cluster_name.h"
#include "common/runtime/executor.h"
#include "common/runtime/machine_cores.h"
#include "migration/transfer/export_service.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/rpc/channel.h"
#include "net/rpc/server.h"
#include "raft/replication/grpc_transport.h"
#include "shard/jobs/index_builder.h"
#include "shard/jobs/splitter.h"
#include "shard/server/backup_jobs_service.h"
#include "shard/server/kept_metadata.h"
#include "shard/server/local_replica.h"
#include "shard/server/server.h"
#include "shard/server/slow_requests.h"
#include "shard/server/statistics.h"
#include "shard/server/transfers.h"

namespace terrane::shard {

// The threads of the calls that block. Their tasks may wait for the log, so stop them after the replica.
struct ServiceExecutors {
  void Stop();

  Executor steps{"shard-step", ThreadsForBackground()};  // short calls, and steps of moves that wait for a log entry
  Executor slow{"shard-slow", ThreadsForBackground()};   // splits and audits of whole chunks, and changes of replicas
  Executor changes{"changes", ThreadsForBackground()};
  Executor backup_jobs{"backup-job", kMostJobsOfAReplica};
};

// One thread starts and stops it.
class Services {
 public:
  // The other parts of the server. All must outlive this object.
  struct Uses {
    const ShardServerOptions* options = nullptr;
    HybridClock* hybrid = nullptr;
    ServiceExecutors* executors = nullptr;
    rpc::ChannelPool* pool = nullptr;
    const LocalReplica* replica = nullptr;
    const Transfers* transfers = nullptr;
    const ClusterName* cluster = nullptr;
    const KeptMetadata* kept = nullptr;
    std::function<void(std::vector<std::string>)> on_metadata;  // as in EpochServiceUses
  };
  explicit Services(const Uses& uses);
  ~Services();

  // Makes the services and serves them. `transport` may be null. `waiting` returns why the replica does not serve yet.
  absl::Status Listen(replication::GrpcTransport* transport, std::function<std::string()> waiting);
  // Refuses new requests, and ends the work of the services. Call it also if Listen has failed. Requests that wait for the
  // log are answered when the log stops. So the server shuts down on a thread of its own while the other parts stop.
  void BeginStop();
  // Waits for that thread.
  void AwaitStop();

  // These need a successful Listen, and are thread-safe.
  std::string address() const { return server_->address(); }
  std::string AdvertisedAddress() const;
  StatisticsCollector* statistics() const { return statistics_.get(); }

 private:
  void MakeServices(std::function<std::string()> waiting);

  const Uses uses_;
  std::unique_ptr<StatisticsCollector> statistics_;
  std::unique_ptr<Splitter> splitter_;
  std::unique_ptr<IndexBuilder> indexes_;
  std::unique_ptr<ExportService> exports_;
  std::vector<std::unique_ptr<grpc::Service>> services_;
  frames::Methods methods_;
  SlowRequests slow_requests_;
  std::unique_ptr<frames::Loops> loops_;  // null: those of the common server
  std::unique_ptr<rpc::Server> server_;
  std::thread refuse_;  // shuts the server down
};

}  // namespace terrane::shard
