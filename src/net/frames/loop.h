// A thread that waits for sockets, and runs whatever they bring to its end. What the thread must not do is block.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/runtime/lasting_lag.h"

struct epoll_event;

namespace terrane::frames {

// Post is thread-safe. All other functions are for the loop's own thread.
class Loop {
 public:
  // Has a socket. All functions are called on the loop's thread.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    // `events`: of epoll.
    virtual void OnReady(uint32_t events) = 0;
    // After all that a round has brought, if AtRoundEnd was called in it. So the answers to many requests leave together.
    virtual void OnRoundEnd() {}
    // At the time given to WakeAt.
    virtual void OnTime() {}
  };

  explicit Loop(const std::string& name);
  // Stops.
  ~Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  // Runs the task on the loop's thread, after those posted before. After Stop it does not run.
  void Post(std::function<void()> task);
  // Waits for the thread. Watchers are released. May be called twice, but not on the loop's thread.
  void Stop();
  // The loop of this thread; null: it is none.
  static Loop* Current();

  void Watch(int fd, uint32_t events, std::shared_ptr<Watcher> watcher);
  void Change(int fd, uint32_t events);
  // The watcher gets no more events. Call it before the socket is closed.
  void Forget(int fd);
  void AtRoundEnd(std::shared_ptr<Watcher> watcher) { at_round_end_.push_back(std::move(watcher)); }
  void WakeAt(MonotonicTime time, std::weak_ptr<Watcher> watcher);

  // Whether requests arrive faster than this loop can run them: this round has already lasted longer than `limit`, like
  // all rounds of a LastingLag before it. Refusing the rest of the round then keeps the wait in the sockets short. Ask once
  // for each request, and always with the same limit.
  //
  // The first requests of a round never lag. So few are no queue: they are slow because other processes have the CPU. A
  // driver opens this many connections by default, and would pass a refusal on to its application.
  static constexpr int kRequestsWithoutLag = 100;
  bool LagsBehind(std::chrono::nanoseconds limit);
  // The next round begins no earlier than `time` after this one has ended, so that more events gather for it. Fewer and
  // larger rounds cost less, and they interrupt the other threads of a busy core less often.
  void GatherFor(std::chrono::nanoseconds time) { gathering_ = time; }

  // Memory for reading from sockets.
  static constexpr size_t kScratchBytes = size_t{128} * 1024;
  char* scratch() { return scratch_.data(); }

 private:
  struct Watched {
    std::shared_ptr<Watcher> watcher;
    uint32_t generation = 0;  // differs between sockets that had the same number
  };
  struct Alarm {
    MonotonicTime time;
    std::weak_ptr<Watcher> watcher;
  };

  void Run();
  void RunTasks();
  void RunRoundEnd();
  // Calls the watchers whose time has come.
  void RunAlarms();
  // Waits for sockets, and measures the round that ends here.
  int Wait(epoll_event* events);
  // How long to wait for sockets, in ms; -1: there is no limit.
  int TimeToWait();

  const int epoll_;
  const int wake_;  // an eventfd
  Mutex mutex_;
  std::vector<std::function<void()>> tasks_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> sleeping_{false};  // it waits for sockets, and must be woken for a task
  std::atomic<bool> stopping_{false};
  std::vector<Watched> watched_;  // by socket
  std::vector<std::shared_ptr<Watcher>> at_round_end_;
  std::vector<Alarm> alarms_;  // a heap, the earliest first
  std::vector<char> scratch_ = std::vector<char>(kScratchBytes);
  std::chrono::nanoseconds long_round_{0};  // the limit of LagsBehind; 0: rounds are not measured
  MonotonicTime round_began_{0};
  int64_t requests_in_round_ = 0;
  bool round_lags_ = false;  // saves a look at the clock for each refusal
  LastingLag lag_;           // of long rounds that follow each other at once
  std::chrono::nanoseconds gathering_{0};
  std::thread thread_;
};

// The loops of a process. Thread-safe.
class Loops {
 public:
  Loops(const std::string& name, int number);
  void Stop();
  size_t size() const { return loops_.size(); }
  Loop& operator[](size_t index) { return *loops_[index]; }
  // They take turns.
  Loop& Next() { return *loops_[next_.fetch_add(1, std::memory_order_relaxed) % loops_.size()]; }

 private:
  std::vector<std::unique_ptr<Loop>> loops_;
  std::atomic<size_t> next_{0};
};

}  // namespace terrane::frames
