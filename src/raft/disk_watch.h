// Judges the disk of this replica: whether it is slow, whether it is clearly faster than its leader's, and when it must be
// measured again.
#pragma once

#include <cstdint>
#include <utility>

#include "common/base/clock.h"

namespace terrane::raft {

// What the host knows about its disk at one moment.
struct DiskSample {
  MonotonicTime log_delay{0};   // how long the last write to the log took, or the current one if that is longer
  MonotonicTime store_wait{0};  // how long the oldest read or write of the state machine has been under way
  uint64_t writes = 0;          // changes whenever a write to the log has ended
  bool writing = false;         // one is under way
};

// One write to the log may need three syncs, so a smaller difference proves nothing.
inline bool ClearlyFaster(MonotonicTime delay, MonotonicTime other) {
  return 4 * delay < other;
}

// Pure.
class DiskWatch {
 public:
  // A delay of `slow` or more is slow. A measurement is current for two of `heartbeat_interval`.
  DiskWatch(MonotonicTime slow, MonotonicTime heartbeat_interval, MonotonicTime now)
      : slow_(slow), heartbeat_interval_(heartbeat_interval), written_at_(now), probed_at_(now) {}

  void Note(const DiskSample& sample, MonotonicTime now);

  // The store counts half, because it delays a write on purpose at times.
  MonotonicTime delay() const;
  MonotonicTime log_delay() const { return sample_.log_delay; }
  bool IsSlow() const { return delay() >= slow_; }

  // Whether this replica should replace a leader with that delay. An idle disk may have become slow too, so the answer is
  // no until a write has just shown otherwise; this asks for one.
  bool CanRelieve(MonotonicTime leader_delay, MonotonicTime now);

  // Whether the host should make an empty write to the log.
  bool WantsProbe() const { return wants_probe_; }
  bool TakeProbe() { return std::exchange(wants_probe_, false); }

 private:
  void Probe(MonotonicTime now);
  MonotonicTime ProbeInterval() const;

  MonotonicTime slow_;
  MonotonicTime heartbeat_interval_;
  DiskSample sample_;
  MonotonicTime written_at_;     // when the end of the last write was noticed
  MonotonicTime last_write_{0};  // how long that write took
  MonotonicTime worst_{0};       // the worst recent delay
  MonotonicTime worst_at_{0};
  MonotonicTime probed_at_;
  bool probing_ = false;  // no write has ended since the last probe was asked for
  bool wants_probe_ = false;
};

}  // namespace terrane::raft
