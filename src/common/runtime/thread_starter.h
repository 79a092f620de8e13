// Starts and joins the threads of all executors. A new thread inherits the priority of the one that starts it, and cannot
// raise it again. So a background thread must not start a worker itself.
#pragma once

#include <deque>
#include <functional>

#include "common/base/mutex.h"

namespace terrane {

// Thread-safe.
class ThreadStarter {
 public:
  // Make the first call on a thread with the usual priority. A forked child gets its own starter.
  static ThreadStarter& OfProcess();

  // Runs `job` on the starter's thread, which has all signals blocked. Does not block.
  void Post(std::function<void()> job);

 private:
  ThreadStarter() = default;
  void Run();

  Mutex mutex_;
  ConditionVariable wake_;
  std::deque<std::function<void()>> jobs_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane
