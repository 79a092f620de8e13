// Each voter of a shard must store all its data, so the fullest disk among them counts for the shard. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::health {

struct VoterDisk {
  std::string follower;     // its address; empty: it is the leader's disk
  int64_t total_bytes = 0;  // 0: unknown
  int64_t free_bytes = 0;

  double Fullness() const {
    return total_bytes == 0 ? 0 : 1 - static_cast<double>(free_bytes) / static_cast<double>(total_bytes);
  }
};

inline VoterDisk FullestDisk(const v1::ShardStatistics& statistics) {
  // Longer than a restart. The last figures of a dead replica must not empty its shard.
  constexpr int64_t kStillCountsMs = 60'000;
  // Replicas on one disk measure it at different moments.
  constexpr double kSameFullness = 0.01;
  VoterDisk fullest{.total_bytes = statistics.disk_total_bytes(), .free_bytes = statistics.disk_free_bytes()};
  double to_exceed = fullest.Fullness() + kSameFullness;
  for (const v1::ReplicaStatus& replica : statistics.replicas()) {
    if (replica.leader() || replica.learner() || replica.silent_ms() >= kStillCountsMs) continue;
    const VoterDisk disk{replica.endpoint(), replica.condition().disk_total_bytes(),
                         replica.condition().disk_free_bytes()};
    if (disk.Fullness() <= to_exceed) continue;
    fullest = disk;
    to_exceed = disk.Fullness();
  }
  return fullest;
}

}  // namespace terrane::health
