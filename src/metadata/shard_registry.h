// What the metadata leader hears from the shards: their leaders and their statistics. Kept in memory only; a new leader
// hears it again within a second.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

// After this time without a heartbeat, `status` reports the shard as a problem.
inline constexpr std::chrono::seconds kShardSilence(3);

// Thread-safe.
class ShardRegistry {
 public:
  explicit ShardRegistry(Clock* clock) : clock_(clock), listening_since_(clock->Now()) {}

  struct Report {
    std::string leader_endpoint;
    v1::ShardStatistics statistics;
    MonotonicTime heard{0};
    WallTime heard_wall{0};
  };

  // The shard has registered, so heartbeats are expected from now on.
  void Registered(const std::string& shard);
  // Returns true if the shard has a new leader.
  bool Heard(const v1::ShardHeartbeatRequest& heartbeat);
  std::optional<Report> Find(const std::string& shard) const;
  // Since when nothing was heard from the shard: its last heartbeat or, without one, its registration, or the time when
  // this node began to listen.
  MonotonicTime SilentSince(const std::string& shard) const;
  // Adds to `shard` what is not in the metadata log.
  void Decorate(v1::Shard* shard) const;
  // The same for people. If the shard has sent nothing for kShardSilence, names no leader, and adds the time since the
  // last heartbeat to each replica's silent_ms, because the values are that old.
  void Describe(v1::Shard* shard) const;
  // Another node has led until now, or will lead. Forgets everything and gives the shards time to send heartbeats.
  void Clear();

 private:
  Clock* const clock_;
  mutable std::mutex mutex_;
  std::map<std::string, Report> reports_;
  std::map<std::string, MonotonicTime> registered_;
  MonotonicTime listening_since_;
};

}  // namespace terrane::metadata
