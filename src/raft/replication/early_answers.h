// Tells proposers early that their entries are safe (ReplicatedLog::Early), in log order, while those entries still wait
// to be applied.
//
// The thread that has synced or committed the entries runs this, so that an answer needs no other thread. The apply
// thread runs it as well before it answers proposals. So `tell` always runs before `done`.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "common/base/mutex.h"

namespace terrane::replication {

// Thread-safe.
class EarlyAnswers {
 public:
  void Add(std::function<void()> tell) {
    const MutexLock lock(mutex_);
    waiting_.push_back(std::move(tell));
  }

  // When it returns, everything that was added before this call has run, on this thread or another one. Do not call it
  // from such a function, or with a lock that one of them takes.
  void Run() {
    const MutexLock turn(running_);
    std::vector<std::function<void()>> due;
    {
      const MutexLock lock(mutex_);
      due.swap(waiting_);
    }
    for (const auto& tell : due) tell();
  }

 private:
  Mutex running_;  // Guards no field. Only one thread runs answers at a time.
  Mutex mutex_;
  std::vector<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::replication
