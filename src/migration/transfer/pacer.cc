#include "migration/transfer/pacer.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "common/limits/pace_limits.h"
#include "common/runtime/machine_cores.h"
#include "migration/transfer/background.h"

namespace terrane::shard {
namespace {

using std::chrono::milliseconds;

// The pause is the beginning of each second of the wall clock. So source and target pause together.
constexpr milliseconds kCycle(1000);
constexpr milliseconds kPause(120);
// Requests that end so early in a pause have still met the moves' work, or their writes in the disk's queue.
constexpr milliseconds kSettling(30);
// Less work than this in a cycle has no effect that could be measured, so a small move does not pause.
constexpr int64_t kLeastBytesForAPause = 1 << 20;
// After a longer silence, the other shard would give up the call. The rate limiter keeps the rest of the debt.
constexpr milliseconds kLongestSleep(10'000);

double LeastRateOf(const v1::MovePace& pace) {
  return std::max(pace.least_mb_per_s(), pace.least_mb_per_s_per_core() * CoresForThisProcess());
}

}  // namespace

bool SleepUntil(MonotonicTime until, const std::function<bool()>& stopped) {
  constexpr std::chrono::nanoseconds kLook = milliseconds(20);
  until = std::min<MonotonicTime>(until, Clock::System()->Now() + kLongestSleep);
  for (MonotonicTime now = Clock::System()->Now(); now < until; now = Clock::System()->Now()) {
    if (stopped()) return false;
    std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(until - now, kLook));
  }
  return true;
}

Pacer::Pacer(RequestLatencies* latencies, std::function<Health()> health)
    : latencies_(*latencies), health_(std::move(health)) {
  last_pace_.set_least_mb_per_s(kUsualLeastMbPerSecond);
  last_pace_.set_least_mb_per_s_per_core(kUsualLeastMbPerSecondOfCore);
  last_pace_.set_added_latency_ms(kUsualAddedLatencyMs);
}

void Pacer::Measure(MonotonicTime now, bool pausing, const v1::MovePace& pace) {
  const bool rested = now - std::exchange(last_work_, now) > kCycle;
  const bool was_pausing = std::exchange(pausing_, pausing && !rested);
  if (!was_pausing || rested) {
    if (!pausing && !rested && now - began_ < kCycle + kPause) return;
    busy_.Merge(latencies_);
    latencies_.Reset();
    if (pausing_) return;
  } else if (pausing) {
    return;
  }
  const double seconds = std::max(std::chrono::duration<double>(now - began_).count(), 1e-3);
  last_health_ = health_();
  needs_relief_ = core_use_.AreRequestsShortOfCores(now) || last_health_.disk_fills;
  if (pace.urgent()) {
    latencies_.Reset();
    busy_.Reset();
  }
  governor_.Update({.quiet = &latencies_,
                    .busy = &busy_,
                    .seconds = seconds,
                    .mb_per_s = static_cast<double>(bytes_) / 1e6 / seconds,
                    .has_rested = rested,
                    .replicas_lag = last_health_.replicas_lag,
                    .compaction_lags = last_health_.compaction_lags && imports_,
                    .space_is_low = last_health_.space_is_low && imports_},
                   {.extra_us = 1000 * pace.added_latency_ms(), .least_mb_per_s = LeastRateOf(pace)});
  latencies_.Reset();
  busy_.Reset();
  began_ = now;
  bytes_ = 0;
  imports_ = false;
}

std::string_view Pacer::Pace(int64_t bytes, Side side, const v1::MovePace& pace, const std::function<bool()>& stopped) {
  const std::string_view reason = Wait(bytes, side, pace, stopped);
  // A replica without requests may share its machine with one that has some.
  const Priority usual = pace.least_mb_per_s() > 0 ? Priority::kIdleCores : Priority::kLow;
  ChoosePriority(pace.urgent() ? Priority::kAsRequests : usual);
  return reason;
}

v1::MovePace Pacer::UsualPace() {
  const MutexLock lock(mutex_);
  v1::MovePace pace;
  pace.set_least_mb_per_s(last_pace_.least_mb_per_s());
  pace.set_least_mb_per_s_per_core(last_pace_.least_mb_per_s_per_core());
  pace.set_added_latency_ms(last_pace_.added_latency_ms());
  return pace;
}

std::string_view Pacer::Wait(int64_t bytes, Side side, const v1::MovePace& pace, const std::function<bool()>& stopped) {
  const std::chrono::nanoseconds worked = CoreUse::TimeOfThreadSinceLastCall();
  MutexLock lock(mutex_);
  last_pace_ = pace;
  if (pace.least_mb_per_s() == 0) return "";
  core_use_.NoteBackground(worked);
  const MonotonicTime now = Clock::System()->Now();
  const milliseconds in_cycle = Clock::System()->Wall() % kCycle;
  bytes_ += bytes;
  imports_ = imports_ || side == Side::kTarget;
  const bool was_pausing = pausing_;
  Measure(now, in_cycle < kPause && governor_.wants_pause() && bytes_ >= kLeastBytesForAPause, pace);
  // A slow move keeps the source's oplog on its disk for longer.
  if (governor_.mb_per_s() == 0 || (side == Side::kSource && last_health_.space_is_low)) return "";
  const double rate = std::max(governor_.mb_per_s(), LeastRateOf(pace));
  const MonotonicTime until =
      std::max<MonotonicTime>(limiter_.Take(bytes, rate * 1e6, now).end, pausing_ ? now + kPause - in_cycle : now);
  last_work_ = until;
  const std::string_view reason = governor_.reason();
  const bool begins_pause = pausing_ && !was_pausing;
  lock.unlock();
  if (begins_pause && SleepUntil(std::min(until, now + kSettling), stopped)) {
    lock.lock();
    busy_.Merge(latencies_);
    latencies_.Reset();
    lock.unlock();
  }
  SleepUntil(until, stopped);
  return reason;
}

}  // namespace terrane::shard
