// Lets a resharding switch while no transaction is open. A transaction that began before the switch could not use the
// collection afterwards, so the proxy holds new ones, and waits for the open ones.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/runtime/timer.h"

namespace terrane::proxy {

// Thread-safe. Only Close blocks.
class TransactionGate final : public std::enable_shared_from_this<TransactionGate> {
 public:
  // The transaction counts as open while its pass exists.
  class Pass {
   public:
    explicit Pass(std::shared_ptr<TransactionGate> gate, std::list<MonotonicTime>::iterator place)
        : gate_(std::move(gate)), place_(place) {}
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    ~Pass() { gate_->Leave(place_); }

   private:
    const std::shared_ptr<TransactionGate> gate_;
    const std::list<MonotonicTime>::iterator place_;
  };
  using Entered = std::function<void(std::unique_ptr<Pass>)>;

  // Both must outlive all calls, apart from the ends of passes.
  TransactionGate(const Clock* clock, Timer* timer) : clock_(*clock), timer_(*timer) {}

  // Calls `then` during this call if the gate is open, and otherwise on the timer's thread.
  void Enter(Entered then);
  // Holds new transactions, at most for `longest`. Returns whether the open ones have ended within `patience`. If not, the
  // gate is open again. It does not close at all while a transaction is older than `patience`.
  bool Close(std::chrono::milliseconds patience, std::chrono::milliseconds longest);
  void Open();

  // For reads of a snapshot outside of a transaction. They do not tell when they end.
  void NoteSnapshot();
  bool HasSnapshots();

 private:
  void Leave(std::list<MonotonicTime>::iterator place);

  const Clock& clock_;
  Timer& timer_;
  Mutex mutex_;
  ConditionVariable emptied_;
  std::list<MonotonicTime> open_ ABSL_GUARDED_BY(mutex_);  // when they have entered, the oldest first
  std::vector<Entered> waiting_ ABSL_GUARDED_BY(mutex_);
  std::optional<MonotonicTime> last_snapshot_ ABSL_GUARDED_BY(mutex_);
  bool is_closed_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t closings_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::proxy
