// Finds the time of a cluster from the wall clocks of its processes. The leader of the metadata service does that. Pure.
//
// A wall clock is named by its "zero": what it showed when a monotonic clock showed 0. That number changes only when the
// wall clock is set, so it does not matter how long a message takes. Here all zeros refer to the leader's monotonic clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "common/base/clock.h"

namespace terrane {

// Clocks that differ by no more than this agree.
inline constexpr std::chrono::milliseconds kClocksAgree{500};

struct ClockVote {
  std::string machine;               // processes on one machine have one clock
  WallTime zero{0};                  // of the machine's wall clock
  bool jumped = false;               // lately, so it may jump back
  std::optional<WallTime> standing;  // zero of the cluster's time, as an earlier verdict told this process
};

struct ClockVerdict {
  enum class Kind {
    kWait,    // the leader is new, and has not heard enough clocks yet
    kTooFew,  // too few processes vote, for instance because the others have an older version
    kUnsure,  // use `zero`, but expire nothing: most clocks disagree with it
    kSure,
  };
  Kind kind = Kind::kWait;
  WallTime zero{0};
};

// Belongs to one term of one leader. Not thread-safe.
class ClockPoll {
 public:
  // Each running process has voted this long after the poll began.
  static constexpr std::chrono::milliseconds kOpening{1500};
  static constexpr std::chrono::seconds kVoteLasts{10};

  struct Electorate {
    size_t registered = 0;       // processes with a replica of a shard or of the metadata service
    size_t metadata_voters = 0;  // most of them run, or there would be no leader
  };

  explicit ClockPoll(MonotonicTime now) : began_(now) {}

  // Replaces the earlier vote of this process.
  void Vote(const std::string& process, ClockVote vote, MonotonicTime now);

  // The standing time stays until most clocks, counting the silent processes too, agree on another one without having
  // jumped lately. If there is no standing time and no majority, the middle clock counts; of two, the earlier one.
  ClockVerdict Count(Electorate electorate, MonotonicTime now);

  size_t size() const { return votes_.size(); }

 private:
  struct Entry {
    ClockVote vote;
    MonotonicTime heard{0};
  };

  const MonotonicTime began_;
  std::map<std::string, Entry> votes_;
};

}  // namespace terrane
