// The shards that a read has left out, because its client prefers partial results to an error.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/base/mutex.h"

namespace terrane::frames {

// All batches of a cursor share one. Thread-safe.
class MissingShards {
 public:
  explicit MissingShards(std::optional<std::chrono::nanoseconds> patience) : patience_(patience) {}

  // How long a shard may take at most. nullopt: as long as for any read.
  std::optional<std::chrono::nanoseconds> patience() const { return patience_; }

  // `shard` is empty if the time is over, and it is not known whose fault that is.
  void Add(std::string_view shard) {
    const MutexLock lock(mutex_);
    shards_.emplace(shard);
  }
  bool Has(std::string_view shard) const {
    const MutexLock lock(mutex_);
    return shards_.contains(shard);
  }
  bool Any() const {
    const MutexLock lock(mutex_);
    return !shards_.empty();
  }

 private:
  const std::optional<std::chrono::nanoseconds> patience_;
  mutable Mutex mutex_;
  std::set<std::string, std::less<>> shards_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::frames
