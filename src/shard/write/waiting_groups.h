// Writes that wait for the latch of the same document. The first one takes the latch for all, so that they share a log entry
// and its sync.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"

namespace terrane::shard {

class ChangeRun;
struct Target;

// Thread-safe.
class WaitingGroups {
 public:
  enum class Turn : uint8_t {
    kFirst,   // it must acquire the latch, and then call Close
    kAlone,   // it must acquire the latch for itself
    kShared,  // its change is made
  };
  struct Waiter {
    const ChangeRun* run;
    Target* target;
    std::function<void(absl::StatusOr<Turn>)> resume;  // an error is that of the shared entry
  };
  using Group = std::vector<Waiter>;

  // Resumes the first one at once.
  void Join(const std::string& name, Waiter waiter) {
    MutexLock lock(mutex_);
    const auto [group, is_first] = groups_.try_emplace(name);
    if (!is_first) return group->second.push_back(std::move(waiter));
    lock.unlock();
    waiter.resume(Turn::kFirst);
  }
  // Returns those that have joined, in their order. Later ones begin another group.
  Group Close(const std::string& name) {
    MutexLock lock(mutex_);
    return std::move(groups_.extract(name).mapped());
  }

 private:
  Mutex mutex_;
  absl::flat_hash_map<std::string, Group> groups_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
