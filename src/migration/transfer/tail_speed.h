// Estimates how many entries of the source's log a target can apply in a second. A large entry takes longer than a small
// one, so both entries and bytes count. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace terrane::shard {

class TailSpeed {
 public:
  // A batch has passed so many entries of the source's log, whose changes had so many bytes.
  void Note(uint64_t entries, uint64_t bytes, double seconds) {
    const double time = std::max(seconds, 1e-6);
    Raise(static_cast<double>(entries) / time, &entries_per_s_);
    Raise(static_cast<double>(bytes) / time, &bytes_per_s_);
    recent_entries_ = kKept * recent_entries_ + static_cast<double>(entries);
    recent_bytes_ = kKept * recent_bytes_ + static_cast<double>(bytes);
  }

  // For entries like the recent ones. 0: unknown.
  double EntriesPerSecond() const {
    if (recent_bytes_ < 1) return entries_per_s_;
    return std::min(entries_per_s_, bytes_per_s_ * recent_entries_ / recent_bytes_);
  }

 private:
  static constexpr double kKept = 0.9;

  // Measures what the target can do, not how much there was to do. Small batches say little, so a rate falls slowly.
  static void Raise(double now, double* rate) { *rate = std::max(now, kKept * *rate + (1 - kKept) * now); }

  double entries_per_s_ = 0;
  double bytes_per_s_ = 0;
  double recent_entries_ = 0;
  double recent_bytes_ = 0;
};

}  // namespace terrane::shard
