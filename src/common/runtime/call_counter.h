// Counts the running calls of a service, so that a server can let them end before it stops what they need.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "common/base/mutex.h"

namespace terrane {

// Thread-safe. Must outlive the server that has it in its options.
class CallCounter {
 public:
  // Counts calls of methods that begin with one of the prefixes: "/terrane.v1.Documents/".
  CallCounter(std::initializer_list<std::string> prefixes) : prefixes_(prefixes) {}

  bool Counts(const std::string& method) const {
    return std::ranges::any_of(prefixes_, [&](const std::string& prefix) { return method.starts_with(prefix); });
  }
  void Begin() {
    MutexLock lock(mutex_);
    ++running_;
  }
  void End() {
    MutexLock lock(mutex_);
    if (--running_ == 0) none_.notify_all();
  }
  // Waits until no call is running. False: some still are after `limit`.
  bool AwaitNone(std::chrono::milliseconds limit) {
    MutexLock lock(mutex_);
    return none_.wait_for(lock, limit, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return running_ == 0; });
  }

 private:
  const std::vector<std::string> prefixes_;
  Mutex mutex_;
  ConditionVariable none_;
  int running_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane
