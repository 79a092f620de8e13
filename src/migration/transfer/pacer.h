// Makes the threads that copy and hash for moves wait, so that all of them together keep to the governor's budget. Each
// replica has one. The source's oplog and the switch never wait here.
#pragma once

#include <atomic>
#include <functional>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/rate_limiter.h"
#include "migration/transfer/core_use.h"
#include "migration/transfer/governor.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// The burst of each rate limiter of a move. A thread that was delayed may make up for this much time.
inline constexpr std::chrono::milliseconds kMoveBurst(40);

// Sleeps for at most 10 s. Returns false if `stopped` has returned true before that time.
bool SleepUntil(MonotonicTime until, const std::function<bool()>& stopped);

// Thread-safe.
class Pacer {
 public:
  struct Health {
    bool replicas_lag = false;
    bool compaction_lags = false;
    bool space_is_low = false;
    bool disk_fills = false;  // earlier than space_is_low
  };
  enum class Side { kSource, kTarget };
  // Hashing costs about half as much as copying.
  static constexpr int64_t kHashedForOneCopied = 2;

  // `latencies` gets the durations of all requests; this object resets it. `health` is called once a second.
  Pacer(RequestLatencies* latencies, std::function<Health()> health);

  // Call it after each small piece of work, on a thread whose priority may be lowered (background.h). Returns why it is slowed down, for people; empty: it is not.
  std::string_view Pace(int64_t bytes, Side side, const terrane::v1::MovePace& pace,
                        const std::function<bool()>& stopped);
  // For work that has no pace of its own, such as a removal after a move. It has the settings of the last paced work.
  terrane::v1::MovePace UsualPace();
  // Whether the replica should get rid of chunks even if that delays requests, as of the last cycle.
  bool NeedsRelief() const { return needs_relief_; }

 private:
  std::string_view Wait(int64_t bytes, Side side, const terrane::v1::MovePace& pace,
                        const std::function<bool()>& stopped);
  void Measure(MonotonicTime now, bool pausing, const terrane::v1::MovePace& pace)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  RequestLatencies& latencies_;
  const std::function<Health()> health_;

  std::atomic<bool> needs_relief_{false};

  Mutex mutex_;
  terrane::v1::MovePace last_pace_ ABSL_GUARDED_BY(mutex_);
  Governor governor_ ABSL_GUARDED_BY(mutex_);
  RateLimiter limiter_ ABSL_GUARDED_BY(mutex_){kMoveBurst};
  Health last_health_ ABSL_GUARDED_BY(mutex_);
  // Of the present cycle, which ends with a pause:
  MonotonicTime began_ ABSL_GUARDED_BY(mutex_) = Clock::System()->Now();
  int64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool imports_ ABSL_GUARDED_BY(mutex_) = false;
  bool pausing_ ABSL_GUARDED_BY(mutex_) = false;
  MonotonicTime last_work_ ABSL_GUARDED_BY(mutex_){0};
  RequestLatencies busy_ ABSL_GUARDED_BY(mutex_);
  CoreUse core_use_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
