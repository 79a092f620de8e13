// Shows ThreadSanitizer how Debian's gRPC and Abseil hand data from one thread to another.
#include <grpc/grpc.h>
#include <grpcpp/support/server_callback.h>

#include <cstdlib>
#include <utility>

#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "support/tsan_handoff.h"

using terrane::tsan::Original;

namespace {

grpc_event Completed(grpc_event event) {
  if (event.type == GRPC_OP_COMPLETE && event.tag != nullptr) __tsan_acquire(event.tag);
  return event;
}

}  // namespace

// A mutex is unlocked before the next thread gets it. All mutexes of gRPC are Abseil's.

void absl::Mutex::Lock() {
  static auto* const original = Original<void(Mutex*)>();
  original(this);
  __tsan_acquire(this);
}

bool absl::Mutex::TryLock() {
  static auto* const original = Original<bool(Mutex*)>();
  const bool locked = original(this);
  if (locked) __tsan_acquire(this);
  return locked;
}

void absl::Mutex::Unlock() {
  static auto* const original = Original<void(Mutex*)>();
  __tsan_release(this);
  original(this);
}

void absl::CondVar::Wait(Mutex* mutex) {
  static auto* const original = Original<void(CondVar*, Mutex*)>();
  __tsan_release(mutex);
  original(this, mutex);
  __tsan_acquire(mutex);
}

// The operations of a call start before a completion queue returns their tag. Callbacks run from such a queue too.

grpc_call_error grpc_call_start_batch(grpc_call* call, const grpc_op* ops, size_t count, void* tag, void* reserved) {
  static auto* const original = Original<decltype(grpc_call_start_batch)>();
  if (tag != nullptr) __tsan_release(tag);
  return original(call, ops, count, tag, reserved);
}

grpc_event grpc_completion_queue_next(grpc_completion_queue* queue, gpr_timespec deadline, void* reserved) {
  static auto* const original = Original<decltype(grpc_completion_queue_next)>();
  return Completed(original(queue, deadline, reserved));
}

grpc_event grpc_completion_queue_pluck(grpc_completion_queue* queue, void* tag, gpr_timespec deadline, void* reserved) {
  static auto* const original = Original<decltype(grpc_completion_queue_pluck)>();
  return Completed(original(queue, tag, deadline, reserved));
}

// A tag enters its queue before it leaves it. A new call reaches its handler that way.
struct grpc_cq_completion;  // NOLINT(readability-identifier-naming)
void grpc_cq_end_op(grpc_completion_queue* queue, void* tag, absl::Status error,
                    void (*done)(void*, grpc_cq_completion*), void* argument, grpc_cq_completion* storage,
                    bool internal) {
  static auto* const original = Original<decltype(grpc_cq_end_op)>();
  if (tag != nullptr) __tsan_release(tag);
  original(queue, tag, std::move(error), done, argument, storage, internal);
}

// Two counters decide when a server's call is done or cancelled. Each step on them is acq_rel (server_callback.h), but the
// library has its own copy of that code.

void grpc::internal::ServerCallbackCall::ScheduleOnDone(bool inline_ondone) {
  static auto* const original = Original<void(ServerCallbackCall*, bool)>();
  __tsan_acquire(&callbacks_outstanding_);
  original(this, inline_ondone);
}

void grpc::internal::ServerCallbackCall::CallOnCancel(ServerReactor* reactor) {
  // OnCancel counts as an outstanding callback until it returns.
  struct Cancellation final : ServerReactor {
    Cancellation(ServerReactor* its_reactor, void* its_counter) : inner(its_reactor), counter(its_counter) {}
    bool InternalInlineable() override { return inner->InternalInlineable(); }
    void OnDone() override { std::abort(); }
    void OnCancel() override {
      inner->OnCancel();
      __tsan_release(counter);
      delete this;
    }
    ServerReactor* inner;
    void* counter;
  };
  static auto* const original = Original<void(ServerCallbackCall*, ServerReactor*)>();
  __tsan_acquire(&on_cancel_conditions_remaining_);
  original(this, new Cancellation(reactor, &callbacks_outstanding_));
}
