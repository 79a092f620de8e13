// If a leader's disk has less free space than its reserve, it transfers the leadership to a replica that has space. So
// a full disk disables one replica, not the shard. Writes are refused (RESOURCE_EXHAUSTED) only if no voter that
// answers has space.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/runtime/periodic.h"
#include "migration/transfer/peer_replicas.h"
#include "storage/store.h"

namespace terrane::shard {

// Thread-safe.
class SpaceWatch {
 public:
  struct Options {
    std::function<bool()> leads;                       // on any thread, like `others`
    std::function<std::vector<PeerReplica>()> others;  // without this one
    std::function<absl::StatusOr<storage::DiskUsage>()> disk;
    std::function<absl::StatusOr<uint64_t>(const PeerReplica&)> free_bytes;  // on the replica's disk; may block
    std::function<absl::Status(ReplicaId)> hand_on;                          // transfers the leadership; must not block
    Clock* clock = Clock::System();
    std::chrono::milliseconds interval{1000};
  };

  // Calls the functions on a thread of its own, unless said otherwise.
  explicit SpaceWatch(Options options);
  ~SpaceWatch() { Stop(); }

  // Call it when the disk has no room for a write of `needed` bytes. Returns true if another replica may have room, so
  // the client should look for a new leader; false if none had recently. Does not block.
  bool MayHandOn(uint64_t needed);
  // Waits for the current round. May be called twice.
  void Stop() { loop_->Stop(); }

 private:
  void Run();
  bool HandOn(const storage::DiskUsage& usage, uint64_t needed);

  const Options options_;
  std::mutex mutex_;
  std::optional<uint64_t> needed_;           // by a write that had no room since the last round
  std::optional<MonotonicTime> nobody_had_;  // when no replica with space was found last
  std::unique_ptr<Periodic> loop_;           // declared last, because it calls Run
};

}  // namespace terrane::shard
