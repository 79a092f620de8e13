// Chooses the replica of the source shard that the target of a move reads from. Pure.
//
// Segments, hashes and the oplog come from the nearest replica. Among equally near ones that is a follower, to spare the
// leader; the same one as long as it answers. One that fails is avoided for a while. The last entries before F come from
// the leader.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/distance.h"

namespace terrane::shard {

class SourceChoice {
 public:
  struct Choice {
    std::string endpoint;    // empty: no replica is known
    bool not_leader = true;  // the replica must refuse if it leads by now
  };

  // The leader comes first, if it is known.
  void SetEndpoints(std::vector<std::string> endpoints);

  const std::vector<std::string>& endpoints() const { return endpoints_; }

  // For segments, hashes and the oplog. Without `distance_of`, all are equally near.
  Choice ForBulk(MonotonicTime now, const DistanceOf& distance_of = nullptr);
  // For the last entries before F: the leader, then the others in turn after failures.
  Choice ForFence() const;

  // Report the result of each call:
  void Worked(const std::string& endpoint, MonotonicTime now);
  void Failed(const std::string& endpoint, MonotonicTime now);
  // The replica's copy of the data is damaged. It is avoided for a minute, even if it answers other requests.
  void Damaged(const std::string& endpoint, MonotonicTime now);
  void FenceFailed() { ++fence_turn_; }

  // Whether there is another replica that is not known to be damaged. It need not answer at the moment.
  bool HasOthers(const std::string& endpoint) const;

 private:
  struct Penalty {
    MonotonicTime until{0};
    std::chrono::milliseconds last{0};
    bool damaged = false;  // if set, an answer does not shorten the penalty
  };
  bool Free(const std::string& endpoint, MonotonicTime now) const;

  std::vector<std::string> endpoints_;
  std::string follower_;  // the one asked last; empty: none
  std::map<std::string, Penalty> penalties_;
  size_t fence_turn_ = 0;
};

}  // namespace terrane::shard
