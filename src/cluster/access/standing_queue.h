// Limits the running requests of a proxy whose shards cannot keep up. Pure.
//
// If most of many requests are slow, they have waited in a queue, and more requests would only make it longer. A slow
// query or a shard that is away does not look like that, because the other requests are still fast.
// The backlog after a stall does, so the queue must also last.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/runtime/lasting_lag.h"

namespace terrane::access {

class StandingQueue {
 public:
  static constexpr std::chrono::milliseconds kInterval{500};
  static constexpr int kQueues = 4;  // that a request meets on its way: at the proxy, the shard, the log and the store
  static constexpr int64_t kLeastLimit = 1000;
  static constexpr int64_t kLeastEvidence = 100;  // requests that have ended in an interval

  // What has ended without an error during one interval.
  struct Interval {
    int64_t ended = 0;
    int64_t slow = 0;                       // of these: they have taken longer than requests may wait
    std::chrono::nanoseconds slow_time{0};  // that those have taken together
    std::chrono::nanoseconds length = kInterval;
  };

  // Requests may wait for `queue_time` in each queue. Returns how many may run from now on; 0: any number.
  int64_t Update(const Interval& interval, std::chrono::nanoseconds queue_time) {
    now_ += interval.length;
    const int64_t fitting = std::max(kLeastLimit, interval.ended * kQueues * queue_time / interval.length);
    if (interval.ended >= kLeastEvidence && 2 * interval.slow > interval.ended) {
      lag_.NoteLate(now_, interval.length, interval.slow_time / interval.slow, queue_time);
      if (lag_.lasts() || limit_ > 0) return limit_ = fitting;
    } else {
      lag_.NoteInTime();
    }
    limit_ += limit_ / 8;
    if (limit_ > 4 * fitting) limit_ = 0;
    return limit_;
  }

 private:
  MonotonicTime now_{0};  // the sum of the intervals
  LastingLag lag_;
  int64_t limit_ = 0;
};

}  // namespace terrane::access
