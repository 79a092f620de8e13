// Runs blocking work on several threads.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <vector>

#include "common/base/status.h"

namespace terrane::cutover {

// Calls `work` for 0 to `count` - 1, on at most `threads` threads, of which the caller's is one. A thread ends at its first
// error. Returns when all have ended.
inline absl::Status SideBySide(size_t count, size_t threads, const std::function<absl::Status(size_t)>& work) {
  std::atomic<size_t> next = 0;
  const auto take_turns = [&]() -> absl::Status {
    for (size_t i = next++; i < count; i = next++) TERRANE_RETURN_IF_ERROR(work(i));
    return absl::OkStatus();
  };
  std::vector<std::future<absl::Status>> others;
  for (size_t i = 1; i < std::min(count, threads); ++i) others.push_back(std::async(std::launch::async, take_turns));
  absl::Status status = take_turns();
  for (auto& other : others) status.Update(other.get());
  return status;
}

}  // namespace terrane::cutover
