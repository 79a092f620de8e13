// Chooses the replica for a read that any replica may answer. Followers take turns. One that is silent, refuses reads or is
// much slower than another is skipped, until a probe finds it well. A probe is a copy of a read for which no client waits.
// Pure.
#pragma once

#include <chrono>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "common/clock.h"

namespace terrane::proxy {

// Not thread-safe.
class ReplicaChoice {
 public:
  enum class Outcome {
    kAnswered,  // also with an error that concerns the request
    kTimedOut,
    kRefused,  // there is no connection, or the replica has no usable state
    kUnknown,  // says nothing about the replica
  };

  void SetReplicas(const std::vector<std::string>& endpoints);

  // A replica that is not in `tried`: a follower, else the leader, else one that is skipped. If all were tried, the leader.
  std::string Choose(const std::string& leader, const std::vector<std::string>& tried);
  // A skipped replica that should get a probe now. Empty: none. Report the outcome with Note.
  std::string TakeProbe(MonotonicTime now);

  void Note(std::string_view endpoint, Outcome outcome, MonotonicTime sent, MonotonicTime now);
  // A read that has timed out there has taken as long elsewhere, so it says nothing about this replica.
  void Excuse(std::string_view endpoint);

 private:
  struct Replica {
    std::string endpoint;
    std::deque<std::chrono::nanoseconds> durations;  // of its latest reads
    MonotonicTime answered = MonotonicTime::min();
    bool skipped = false;
    bool timed_out = false;  // that is why it is skipped
    MonotonicTime next_probe{0};
    std::chrono::nanoseconds pause{0};  // before that probe
  };
  Replica* Find(std::string_view endpoint);
  // Whether a read of this duration is much slower than those of another replica that is in use.
  bool IsSlow(const Replica& replica, std::chrono::nanoseconds duration) const;
  static void Skip(Replica* replica, MonotonicTime now);

  std::vector<Replica> replicas_;
  size_t turn_ = 0;
};

}  // namespace terrane::proxy
