// Reads change streams. The proxy keeps nothing between two calls: the resume token says everything.
//
// For each page, the proxy
//   1. chooses a time: the present, or that of a change of which it was told
//   2. asks the metadata service for the shards and the names of the collections; what changes later gets a later time
//   3. asks all these shards for their changes up to that time; each promises that no others will follow
//   4. merges the answers (change_merge.h)
// While there is no event, it waits to be told of a change (change_watch.h). Servers of older versions tell nothing, so with
// them it repeats these steps after a pause.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>

#include "cluster/access/user_directory.h"
#include "cluster/routing/route_table.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/executor.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/timer.h"
#include "net/frames/call.h"
#include "proxy/changes/change_watch.h"
#include "terrane/v1/changes.pb.h"

namespace grpc {
class Service;
}

namespace terrane::proxy {

class DocumentHandlers;

// Thread-safe.
class ChangeStreams {
 public:
  // All must outlive this object.
  struct Parts {
    rpc::LeaderClient* metadata = nullptr;  // its channels also reach the shards
    ShardLinks* links = nullptr;
    const routing::RouteTable* routes = nullptr;
    const DocumentHandlers* documents = nullptr;
    const access::UserDirectory* users = nullptr;
    HybridClock* hybrid = nullptr;
    Timer* timer = nullptr;
    std::chrono::milliseconds default_deadline{};
  };
  explicit ChangeStreams(Parts parts) : parts_(parts) {}

  // Does not block. Call, request and response must live until `done` is called. Errors: see changes.proto.
  void Read(const frames::Call& call, const v1::ReadChangesRequest* request, v1::ReadChangesResponse* response,
            frames::Done done);
  // The gRPC service Changes.
  std::unique_ptr<grpc::Service> MakeService();

  // Calls that wait for events answer soon, now and later.
  void Interrupt() {
    interrupted_ = true;
    watch_.Interrupt();
  }
  // Blocks until no call runs. Stop the timer before.
  void Stop() {
    watch_.Stop();
    workers_.Stop();
  }

 private:
  class Reading;

  const Parts parts_;
  std::atomic<bool> interrupted_{false};
  ChangeWatch watch_{parts_.metadata, parts_.links, parts_.hybrid, parts_.timer};
  Executor workers_{"changes", ThreadsForBackground()};  // they wait for the metadata service and the shards
};

}  // namespace terrane::proxy
