// Tells proposers early that their entries are safe (ReplicatedLog::Early), in log order, while those entries still wait
// to be applied.
//
// The thread that has synced or committed the entries runs this, so that an answer needs no other thread. The apply
// thread runs it as well before it answers proposals. So `tell` always runs before `done`.
#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace terrane::replication {

// Thread-safe.
class EarlyAnswers {
 public:
  void Add(std::function<void()> tell) {
    std::lock_guard lock(mutex_);
    waiting_.push_back(std::move(tell));
  }

  // When it returns, everything that was added before this call has run, on this thread or another one. Do not call it
  // from such a function, or with a lock that one of them takes.
  void Run() {
    std::lock_guard turn(running_);
    std::vector<std::function<void()>> due;
    {
      std::lock_guard lock(mutex_);
      due.swap(waiting_);
    }
    for (const auto& tell : due) tell();
  }

 private:
  std::mutex running_;
  std::mutex mutex_;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace terrane::replication
