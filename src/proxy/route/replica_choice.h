// Chooses the replica for a read that any replica may answer. The nearest followers take turns. One that is silent, refuses
// reads or is much slower than another is skipped, until a probe finds it well. A probe is a copy of a read for which no
// client waits. Pure.
#pragma once

#include <chrono>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/distance.h"
#include "terrane/v1/common.pb.h"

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

  // `regions` is like `endpoints`, or empty.
  void SetReplicas(const std::vector<std::string>& endpoints, const std::vector<std::string>& regions = {});
  // Takes the distances anew, unless it has just done so. Replicas in the proxy's own region count as near.
  void UpdateDistances(std::string_view own_region, const DistanceOf& distance_of, MonotonicTime now);

  // A replica that the read allows and that is not in `tried`: a follower, else the leader, else one that is skipped. With
  // `read.nearest`, distance comes before the role. Empty: there is none.
  std::string Choose(const std::string& leader, const std::vector<std::string>& tried,
                     const v1::ReadOptions& read = v1::ReadOptions::default_instance());
  // Whether Choose would give a replica that is not skipped.
  bool HasSound(const std::string& leader, const std::vector<std::string>& tried, const v1::ReadOptions& read) const;
  // A skipped replica that should get a probe now. Empty: none. Report the outcome with Note.
  std::string TakeProbe(MonotonicTime now);

  void Note(std::string_view endpoint, Outcome outcome, MonotonicTime sent, MonotonicTime now);
  // A read that has timed out there has taken as long elsewhere, so it says nothing about this replica.
  void Excuse(std::string_view endpoint);

 private:
  struct Replica {
    std::string endpoint;
    std::deque<std::chrono::nanoseconds> durations;  // of its latest reads, without the way there and back
    std::string region;
    Distance distance = kUnknownDistance;
    MonotonicTime answered = MonotonicTime::min();
    bool skipped = false;
    bool timed_out = false;  // that is why it is skipped
    MonotonicTime next_probe{0};
    std::chrono::nanoseconds pause{0};  // before that probe
  };
  Replica* Find(std::string_view endpoint);
  // The place of its region in the read's list; that list's size for the leader as a last resort. -1: it may not answer.
  int PlaceInRegions(const Replica& replica, bool leads, const v1::ReadOptions& read) const;
  // Whether a read of this duration is much slower than those of another replica that is in use.
  bool IsSlow(const Replica& replica, std::chrono::nanoseconds duration) const;
  static void Skip(Replica* replica, MonotonicTime now);

  std::vector<Replica> replicas_;
  size_t turn_ = 0;
  MonotonicTime next_distances_{0};
};

}  // namespace terrane::proxy
