// Runs short functions at a later time, on a thread of its own. For pauses and timeouts in hosts; pure cores get times
// as arguments instead.
//
// Thread-safe. The functions must not block; they should pass longer work to another thread.
//
// The functions are virtual, so that a simulation can use its own time.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "common/base/clock.h"

namespace terrane {

class Timer {
 public:
  using Id = uint64_t;

  Timer();
  // Calls Stop().
  virtual ~Timer();
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  // Runs `fn` on the timer's thread after `delay`, or at once if `delay` is not positive. After Stop it runs during
  // this call. So each function runs exactly once unless it is cancelled.
  virtual Id After(std::chrono::nanoseconds delay, std::function<void()> fn);

  // Returns true if the function will not run. False: it has run, is running or was cancelled before.
  virtual bool Cancel(Id id);

  // Runs all waiting functions now, and waits for the thread. May be called twice, but not from a function of this
  // timer.
  virtual void Stop();

 protected:
  struct NoThread {};
  explicit Timer(NoThread) {}

 private:
  void Run();

  std::mutex mutex_;
  std::condition_variable wake_;
  // Uses steady_clock, because the condition variable waits on it.
  std::map<std::pair<std::chrono::steady_clock::time_point, Id>, std::function<void()>> waiting_;
  std::map<Id, std::chrono::steady_clock::time_point> due_;
  Id next_ = 1;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace terrane
