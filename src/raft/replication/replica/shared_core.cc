#include "raft/replication/replica/shared_core.h"

#include <random>

namespace terrane::replication {
namespace {

raft::Options CoreOptions(const ReplicatedLog::Options& options) {
  raft::Options core;
  core.id = options.identity.replica;
  core.heartbeat_interval = options.timeouts.heartbeat;
  core.election_timeout_min = options.timeouts.election_min;
  core.election_timeout_max = options.timeouts.election_max;
  core.lease_drift = options.timeouts.election_min / 10;
  core.slow_disk = options.timeouts.slow_disk;
  core.seed = std::random_device()();
  return core;
}

}  // namespace

SharedCore::SharedCore(const ReplicatedLog::Options* options, raft::RestoredState restored)
    : options_(*options), core_(CoreOptions(options_), std::move(restored), options_.clock->Now()) {}

}  // namespace terrane::replication
