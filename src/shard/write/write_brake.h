// Slows writers down while compactions lag behind: the further, the more. Without it, RocksDB would at some point stop the
// apply thread all at once, and with it the reads that wait for a write.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "storage/store.h"

namespace terrane::shard {

// Thread-safe. Has no clock of its own.
class WriteBrake {
 public:
  static constexpr std::chrono::milliseconds kInterval{500};  // between two calls of Update
  static constexpr std::chrono::seconds kLongestDelay{1};

  void Update(const storage::StoreStatistics& store, MonotonicTime now);
  // Cheap.
  bool IsOn() const { return bytes_per_second_.load(std::memory_order_relaxed) > 0; }
  // How long a write of this size must wait before it begins.
  std::chrono::nanoseconds Admit(size_t bytes, MonotonicTime now);

  struct Totals {
    std::chrono::nanoseconds delayed{0};  // of all writes together
    std::chrono::nanoseconds stalled{0};  // for which RocksDB itself has slowed or stopped the store
  };
  Totals totals() const;

 private:
  std::atomic<double> bytes_per_second_{0};  // 0: no limit
  mutable Mutex mutex_;
  MonotonicTime updated_ ABSL_GUARDED_BY(mutex_){0};
  MonotonicTime free_from_ ABSL_GUARDED_BY(mutex_){0};
  Totals totals_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
