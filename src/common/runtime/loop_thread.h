// A thread for work in the background, with pauses that end early when there is news or when it stops.
//
//   LoopThread loop_{[this] { while (loop_.Pause(kBetweenRounds)) Round(); }};  // the last member, as Round uses the others
#pragma once

#include <chrono>
#include <functional>
#include <thread>

#include "common/base/mutex.h"

namespace terrane {

// Thread-safe. Only Stop blocks other threads.
class LoopThread {
 public:
  static constexpr std::chrono::hours kUntilPoked{24 * 365 * 100};

  LoopThread() = default;
  explicit LoopThread(std::function<void()> body) { Start(std::move(body)); }
  ~LoopThread() { Stop(); }
  LoopThread(const LoopThread&) = delete;
  LoopThread& operator=(const LoopThread&) = delete;

  // Call it at most once.
  void Start(std::function<void()> body) { thread_ = std::thread(std::move(body)); }
  // Ends the present Pause, or else the next one.
  void Poke();
  // Ends all pauses from now on.
  void BeginStop();
  // Also waits for the body. May be called twice.
  void Stop();
  bool stopping() const;

  // The others are for the body. Both pauses return false if the thread stops. Sleep leaves a Poke to the next Pause.
  bool Pause(std::chrono::nanoseconds time);
  bool Sleep(std::chrono::nanoseconds time);
  // Whether a Poke has ended the last Pause.
  bool was_poked() const { return was_poked_; }
  // Whether the next Pause would end at once.
  bool IsCalled() const;

 private:
  mutable Mutex mutex_;
  ConditionVariable wake_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool poked_ ABSL_GUARDED_BY(mutex_) = false;
  bool was_poked_ = false;  // only the body uses it
  std::thread thread_;
};

}  // namespace terrane
