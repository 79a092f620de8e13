#include "raft/disk_watch.h"

#include <algorithm>
#include <chrono>

namespace terrane::raft {
namespace {

constexpr MonotonicTime kShortestProbeInterval = std::chrono::seconds(1);
constexpr MonotonicTime kLongestProbeInterval = std::chrono::seconds(10);
constexpr MonotonicTime kWorstDelayKept = std::chrono::seconds(30);

}  // namespace

void DiskWatch::Note(const DiskSample& sample, MonotonicTime now) {
  if (sample.writes != sample_.writes) {
    written_at_ = now;
    last_write_ = sample.log_delay;
    probing_ = false;
  }
  sample_ = sample;
  // The limits bound how long a leader with a hanging disk waits for a replica whose own disk has hung before. No probe
  // tests the store, so its delays are remembered more strictly.
  const MonotonicTime delay = std::max(std::min(sample.log_delay, 3 * slow_), std::min(sample.store_wait, 10 * slow_));
  if (delay >= worst_ || now - worst_at_ > kWorstDelayKept) {
    worst_ = delay;
    worst_at_ = now;
  }
  if (!sample.writing && now - std::max(written_at_, probed_at_) >= ProbeInterval()) Probe(now);
}

MonotonicTime DiskWatch::delay() const {
  return std::max(sample_.log_delay, sample_.store_wait / 2);
}

// The end of a hang is checked soon. A slow disk is left alone for longer, because a probe delays the next write.
MonotonicTime DiskWatch::ProbeInterval() const {
  if (probing_ || last_write_ < slow_) return kLongestProbeInterval;
  if (last_write_ >= kLongestProbeInterval) return kShortestProbeInterval;
  return std::clamp(4 * last_write_, kShortestProbeInterval, kLongestProbeInterval);
}

void DiskWatch::Probe(MonotonicTime now) {
  probed_at_ = now;
  probing_ = wants_probe_ = true;
}

bool DiskWatch::CanRelieve(MonotonicTime leader_delay, MonotonicTime now) {
  // Disks that are slow in turns would pass the leadership round and round.
  if (leader_delay < slow_ || leader_delay <= worst_ || !ClearlyFaster(delay(), leader_delay)) return false;
  const MonotonicTime age = now - written_at_;
  if (age > heartbeat_interval_ && !probing_ && !sample_.writing) Probe(now);
  return age <= 2 * heartbeat_interval_;
}

}  // namespace terrane::raft
