#include "net/rpc/role_calls.h"

#include <grpc/grpc.h>
#include <grpcpp/server_context.h>

#include <thread>
#include <vector>

#include "common/base/clock.h"
#include "net/rpc/admission.h"

namespace terrane::rpc {

bool RoleCalls::Begin() {
  if (closed_) return false;
  running_.fetch_add(1);
  if (!closed_) return true;
  End();
  return false;
}

void RoleCalls::EndWith(grpc::CallbackServerContext* context) {
  grpc_call* const call = context->c_call();
  {
    const MutexLock lock(mutex_);
    calls_.insert(call);
  }
  AtEndOfCall(context, [self = shared_from_this(), call] {
    const MutexLock lock(self->mutex_);
    self->calls_.erase(self->calls_.find(call));
    self->End();
  });
}

void RoleCalls::Close(std::chrono::milliseconds grace) {
  constexpr std::chrono::milliseconds kBetweenLooksAtCalls(2);
  closed_ = true;
  const MonotonicTime until = Clock::System()->Now() + grace;
  // Looks again and again, so that a call needs no lock to end.
  while (running_ > 0) {
    if (Clock::System()->Now() >= until) CancelAll();
    std::this_thread::sleep_for(kBetweenLooksAtCalls);
  }
}

void RoleCalls::CancelAll() {
  std::vector<grpc_call*> calls;
  {
    const MutexLock lock(mutex_);
    calls.assign(calls_.begin(), calls_.end());
    for (grpc_call* const call : calls) grpc_call_ref(call);
  }
  // Without the lock, because a call may end on this thread.
  for (grpc_call* const call : calls) {
    grpc_call_cancel_with_status(call, GRPC_STATUS_UNAVAILABLE, "the replica has stopped", nullptr);
    grpc_call_unref(call);
  }
}

}  // namespace terrane::rpc
