// Counts the calls that use one role of a process, so that the role can end while the process's server continues.
#pragma once

#include <grpc/grpc.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <set>

#include "common/base/mutex.h"

namespace grpc {
class CallbackServerContext;
}

namespace terrane::rpc {

// Thread-safe. Keep it in a shared_ptr.
class RoleCalls : public std::enable_shared_from_this<RoleCalls> {
 public:
  // True: the role lives until the matching End. False: it has ended, or is about to.
  bool Begin();
  void End() { running_.fetch_sub(1); }
  // Instead of End, for a call of an rpc::Server: the role lives until gRPC has finished with the call.
  void EndWith(grpc::CallbackServerContext* context);

  // Refuses new calls, and cancels those of gRPC that still run after `grace`. Returns when all have ended.
  void Close(std::chrono::milliseconds grace);

 private:
  void CancelAll();

  std::atomic<int> running_{0};
  std::atomic<bool> closed_{false};
  Mutex mutex_;
  std::multiset<grpc_call*> calls_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::rpc
