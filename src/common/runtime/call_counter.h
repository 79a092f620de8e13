// Counts the running calls of a service, so that a server can let them end before it stops what they need.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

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
    std::lock_guard lock(mutex_);
    ++running_;
  }
  void End() {
    std::lock_guard lock(mutex_);
    if (--running_ == 0) none_.notify_all();
  }
  // Waits until no call is running. False: some still are after `limit`.
  bool AwaitNone(std::chrono::milliseconds limit) {
    std::unique_lock lock(mutex_);
    return none_.wait_for(lock, limit, [this] { return running_ == 0; });
  }

 private:
  const std::vector<std::string> prefixes_;
  std::mutex mutex_;
  std::condition_variable none_;
  int running_ = 0;
};

}  // namespace terrane
