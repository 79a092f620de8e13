// Lets operations run one after the other, without blocking a thread.
#pragma once

#include <functional>
#include <list>
#include <utility>

#include "common/base/mutex.h"
#include "common/runtime/timer.h"

namespace terrane::proxy {

// Thread-safe.
class Turns {
 public:
  // An operation that had to wait begins on the timer's thread. So a long queue needs no deep stack.
  explicit Turns(Timer* timer) : timer_(*timer) {}

  // Calls `then` when the operations before it have called Pass; during this call if there are none.
  template <typename Then>
  void Take(Then then) {
    MutexLock lock(mutex_);
    if (std::exchange(taken_, true)) return waiting_.push_back(std::move(then));
    lock.unlock();
    then();
  }

  void Pass() {
    MutexLock lock(mutex_);
    taken_ = !waiting_.empty();
    if (!taken_) return;
    std::function<void()> next = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    timer_.After(std::chrono::nanoseconds(0), std::move(next));
  }

 private:
  Timer& timer_;
  Mutex mutex_;
  bool taken_ ABSL_GUARDED_BY(mutex_) = false;
  std::list<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::proxy
