// Lets a thread wait until a number of tasks have ended.
#pragma once

#include <cstddef>

#include "common/base/mutex.h"

namespace terrane {

// Thread-safe. The waiting thread may destroy it as soon as Await returns.
class Countdown {
 public:
  explicit Countdown(size_t tasks) : left_(tasks) {}

  // Each task calls it once.
  void EndOne() {
    const MutexLock lock(mutex_);
    if (--left_ == 0) ended_.notify_one();
  }
  // For one thread only.
  void Await() {
    MutexLock lock(mutex_);
    while (left_ > 0) ended_.wait(lock);
  }

 private:
  Mutex mutex_;
  ConditionVariable ended_;
  size_t left_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane
