// Decides how long a leader lets proposals collect after a write of its log. A write costs each replica a sync and some
// messages, however few entries it has. Pure: times are arguments.
//
// - While many clients write, the next write waits for half of them. So one half is on its way to the disks while the other
//   gets its answers. It waits no longer than a commit takes. One or two clients never wait.
// - On a slow disk it waits for all: the clients of a write come back a moment after its sync. Otherwise each of them would
//   wait for two syncs.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <limits>
#include <optional>
#include <utility>

#include "common/base/clock.h"
#include "common/base/ids.h"

namespace terrane::replication {

class Gathering {
 public:
  // The log has got proposals up to `last`.
  void NoteProposed(Position last, MonotonicTime now) {
    if (!timed_) timed_ = {last, now};
  }
  void NoteCommitted(Position commit, MonotonicTime now) {
    if (!timed_ || commit < timed_->first) return;
    commit_time_ = (3 * commit_time_ + (now - timed_->second)) / 4;
    timed_.reset();
  }

  // A write with proposals has ended. `open`: how many are not committed, with those that wait. Returns after what time to call
  // End.
  MonotonicTime Begin(size_t open, MonotonicTime sync) {
    if (const MonotonicTime pause = sync / kPausesInASlowSync; pause >= kLongestPause) {
      enough_ = std::numeric_limits<size_t>::max();
      return std::min(pause, kLongestSlowPause);
    }
    enough_ = std::min(open / 2, kEnough);
    return std::min(commit_time_, kLongestPause);
  }
  void End() { enough_ = 0; }
  // A large proposal is worth a write of its own.
  void NoteWaiting(size_t bytes) {
    if (bytes >= kLargeBytes && enough_ <= kEnough) End();
  }
  // Whether so many proposals must wait for more.
  bool Holds(size_t waiting) const { return waiting < enough_; }

 private:
  static constexpr size_t kEnough = 16;  // more would save little
  static constexpr size_t kLargeBytes = 16 << 10;
  static constexpr int kPausesInASlowSync = 32;
  static constexpr MonotonicTime kLongestPause = std::chrono::milliseconds(2);
  static constexpr MonotonicTime kLongestSlowPause = std::chrono::milliseconds(50);

  size_t enough_ = 0;
  std::optional<std::pair<Position, MonotonicTime>> timed_;  // a proposal, and when the log got it
  MonotonicTime commit_time_{0};                             // the recent average
};

}  // namespace terrane::replication
