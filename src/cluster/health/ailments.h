// Decides what is wrong with replicas that answer, and what helps. Pure.
//
// A busy machine has a slow sync or a moment of lag now and then. So such ailments count only when they last, and then
// until they have been gone for some seconds. docs/reference/status.md lists the limits.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::health {

struct Ailment {
  enum class Kind : uint8_t {
    kLocked,
    kHang,
    kSlowLog,
    kSlowStore,
    kLink,
    kState,
    kLag,
    kFullDisk,
    kDamage,
    kRepaired,
    kNames,
    kClock,
    kTimeAhead
  };

  std::string shard;  // empty: the metadata service
  uint64_t replica = 0;
  Kind kind = Kind::kHang;
  bool at_once = true;   // false: it counts only if it lasts
  bool warning = false;  // false: a problem
  std::string text;      // names the replica and the remedy
};

// Adds those of the members of one group, as of this moment.
void FindAilments(std::span<const v1::ReplicaView> group, std::vector<Ailment>* found);

// Not thread-safe.
class AilmentHistory {
 public:
  // Call it about once a second, with the ailments of all groups.
  void Observe(const std::vector<Ailment>& present, MonotonicTime now);
  // Adds the problems and warnings that count now.
  void Report(const std::vector<Ailment>& present, v1::StatusResponse* status) const;

 private:
  using Key = std::tuple<std::string, uint64_t, Ailment::Kind>;
  struct Course {
    Ailment last;
    MonotonicTime weight{0};  // grows while the ailment is present, and shrinks faster while it is not
    bool counts = false;
  };

  std::map<Key, Course> courses_;
  MonotonicTime observed_{0};
};

}  // namespace terrane::health
