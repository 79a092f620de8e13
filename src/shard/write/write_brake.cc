#include "shard/write/write_brake.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace terrane::shard {

void WriteBrake::Update(const storage::StoreStatistics& store, MonotonicTime now) {
  // Each tenth of the lag halves the rate, from 1 GiB/s down to 1 MiB/s. So it settles where compactions keep up.
  constexpr double kFullRate = 1 << 30;
  constexpr double kHalvings = 10;
  bytes_per_second_ = store.compaction_lag > 0 ? kFullRate * std::exp2(-kHalvings * store.compaction_lag) : 0;
  const MutexLock lock(mutex_);
  const MonotonicTime before = std::exchange(updated_, now);
  if (store.is_stalled && before.count() != 0) totals_.stalled += now - before;
}

std::chrono::nanoseconds WriteBrake::Admit(size_t bytes, MonotonicTime now) {
  const double rate = bytes_per_second_.load(std::memory_order_relaxed);
  if (rate == 0) return {};
  const auto takes = std::chrono::duration_cast<std::chrono::nanoseconds>(
      std::chrono::duration<double>(static_cast<double>(bytes) / rate));
  const MutexLock lock(mutex_);
  const MonotonicTime begin = std::clamp<MonotonicTime>(free_from_, now, now + kLongestDelay);
  free_from_ = begin + takes;
  totals_.delayed += begin - now;
  return begin - now;
}

WriteBrake::Totals WriteBrake::totals() const {
  const MutexLock lock(mutex_);
  return totals_;
}

}  // namespace terrane::shard
