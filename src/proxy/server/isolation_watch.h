// Finds out whether this proxy is cut off from the cluster, so that its drivers can move to another one.
//
// A silent replica alone says little, because it may be dead. So the watch then pings the members of the metadata service
// and of some shards. The proxy is cut off while no majority of any of these groups answers.
#pragma once

#include <functional>

#include "cluster/routing/route_table.h"
#include "common/base/mutex.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/loop_thread.h"

namespace terrane::rpc {
class ChannelPool;
}

namespace terrane::proxy {

// Thread-safe.
class IsolationWatch {
 public:
  // The pointers must outlive this object. `send_away` ends the requests that may try another proxy. It is called a moment
  // after the listener has heard that the proxy is cut off.
  IsolationWatch(const KnownEndpoints* metadata, const routing::RouteTable* routes, rpc::ChannelPool* pool,
                 std::function<void()> send_away);
  ~IsolationWatch() { Stop(); }

  // A replica has not answered a request. Does not block.
  void NoteSilence();
  // Replaces the listener, which is called on the watch's thread and must not block. May be null.
  void SetListener(std::function<void(bool cut_off)> listener);
  // May be called twice.
  void Stop();

 private:
  void Run();
  bool ReachesMajority() const;  // of any group
  // Returns false if the time is over, or the watch stops, before a majority answers.
  bool AwaitMajority(std::chrono::nanoseconds most);
  void Announce(bool cut_off);

  const KnownEndpoints& metadata_;
  const routing::RouteTable& routes_;
  rpc::ChannelPool& pool_;
  const std::function<void()> send_away_;
  Mutex listener_mutex_;
  std::function<void(bool)> listener_ ABSL_GUARDED_BY(listener_mutex_);
  LoopThread loop_;
};

}  // namespace terrane::proxy
