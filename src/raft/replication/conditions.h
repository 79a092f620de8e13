// What the members of a group know of each other's condition (condition.proto), and how far each lags behind.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "terrane/v1/condition.pb.h"

namespace terrane::replication {

// Pure. The replica calls it under its mutex.
class Conditions {
 public:
  static constexpr std::chrono::milliseconds kInterval{250};

  // Something is sent to the peer. Returns true if it should carry this replica's condition.
  bool Calls(ReplicaId peer, MonotonicTime now);
  void Hears(ReplicaId peer, std::optional<v1::ReplicaCondition> condition);
  // As the peer last said.
  std::optional<v1::ReplicaCondition> Of(ReplicaId peer) const;
  // Fills in `unheard_ms`.
  void AddUnheard(MonotonicTime now, v1::ReplicaCondition* own) const;
  // The peers that hear a member which this replica has called in vain for seconds. Such a one is the better leader: the
  // proxy beside that member reaches it too.
  std::vector<ReplicaId> BetterConnected(MonotonicTime now) const;

 private:
  struct Peer {
    std::optional<v1::ReplicaCondition> condition;
    std::optional<MonotonicTime> told_at;
    std::optional<MonotonicTime> unheard_since;  // the first call after it was last heard
  };
  std::map<ReplicaId, Peer> peers_;
};

// When positions were committed. Older times are kept less exactly, so that days take little memory. Pure.
class CommitTimes {
 public:
  void Note(Position committed, MonotonicTime now);
  // How long ago the entry after `applied` was committed; 0 if it is not. No more than the time since the first Note.
  std::chrono::milliseconds Lag(Position applied, MonotonicTime now) const;

 private:
  std::vector<std::pair<Position, MonotonicTime>>
      times_;  // entries up to the position were committed at about the time
};

}  // namespace terrane::replication
