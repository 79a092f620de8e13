// The leader compares the running digests of all replicas at one log position, now and then. That reads no document. It
// repairs nothing: it reports a difference, and asks each replica to check that chunk against its own digest.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "migration/transfer/peer_replicas.h"
#include "shard/core.h"
#include "shard/jobs/check_pace.h"
#include "shard/jobs/running_digests.h"

namespace terrane::shard {

// What a replica answers to its leader. Blocks on the disk, and for some seconds if the replica lags behind.
absl::StatusOr<terrane::v1::RunningDigests> AnswerComparison(const Core& core,
                                                             const terrane::v1::RunningDigestsRequest& request);

class ReplicaComparison {
 public:
  ReplicaComparison(const Core* core, ReplicaId self, const CheckSettings& settings, PeerReplicas* peers)
      : core_(*core), self_(self), settings_(settings), peers_(*peers) {}

  // Compares if it is time. Call it often, on one thread. Blocks.
  void Run();
  // The difference that this leader knows of; empty: none. Thread-safe, does not block.
  std::string Finding() const;

 private:
  // Returns the number of chunks.
  absl::StatusOr<int> Compare();
  void Keep(std::vector<Divergence> divergences);

  const Core& core_;
  const ReplicaId self_;
  const CheckSettings settings_;
  PeerReplicas& peers_;
  std::optional<MonotonicTime> next_;  // nullopt: this replica does not lead
  std::vector<Divergence> divergences_;
  mutable Mutex mutex_;
  std::string finding_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
