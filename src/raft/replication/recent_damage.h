// Remembers for an hour that a replica of this process has found damaged data, so that no scrape of the metrics misses it.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>

namespace terrane::replication {

class RecentDamage {
 public:
  static void Note() { until = std::chrono::steady_clock::now() + std::chrono::hours(1); }
  static bool Exists() { return std::chrono::steady_clock::now() < until.load(); }

 private:
  static inline std::atomic<std::chrono::steady_clock::time_point> until;
};

}  // namespace terrane::replication
