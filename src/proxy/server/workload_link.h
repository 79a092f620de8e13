// Reports the requests of this proxy to the leader of the metadata service.
#pragma once

#include "cluster/access/guard.h"
#include "cluster/routing/route_table.h"
#include "cluster/workload/reports.h"
#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"

namespace terrane::rpc {
class LeaderClient;
}

namespace terrane::proxy {

// Thread-safe.
class WorkloadLink {
 public:
  // Starts a thread. All must outlive this object.
  WorkloadLink(rpc::LeaderClient* metadata, access::Guard* guard, const routing::RouteTable* routes);
  ~WorkloadLink() { Stop(); }

  // Sends all that the leader lacks. Blocks for up to a few seconds. After a failure, a later report has it.
  void Report();
  // Cancel the client before. May be called twice.
  void Stop();

 private:
  void Run();
  void Collect() ABSL_EXCLUSIVE_LOCKS_REQUIRED(reporter_mutex_);
  void Send() ABSL_EXCLUSIVE_LOCKS_REQUIRED(reporter_mutex_);

  rpc::LeaderClient& metadata_;
  access::Guard& guard_;
  const routing::RouteTable& routes_;
  Mutex reporter_mutex_;
  workload::Reporter reporter_ ABSL_GUARDED_BY(reporter_mutex_);
  int64_t refused_ ABSL_GUARDED_BY(reporter_mutex_) = 0;  // of those that the guard has counted, so many are collected
  LoopThread loop_;
};

}  // namespace terrane::proxy
