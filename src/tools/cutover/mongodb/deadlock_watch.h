// In a sharded cluster, the write block can deadlock. On each shard it waits for the global lock until the transactions
// have ended, and all other work queues behind it, also the commits of transactions on several shards. This class ends
// such a wait with killOp. The commits then pass, and the config server tries again at once.
#pragma once

#include "common/runtime/periodic.h"
#include "tools/cutover/mongodb/deployment.h"

namespace terrane::cutover::mongodb {

// Watches until it is destroyed.
class DeadlockWatch {
 public:
  explicit DeadlockWatch(Deployment mongodb);

 private:
  absl::Status Look();

  const Deployment mongodb_;
  // For a wait that has no visible cause. It doubles, so that long transactions cannot keep the block out for ever.
  std::chrono::microseconds patience_ = std::chrono::milliseconds(500);
  Periodic looks_;
};

}  // namespace terrane::cutover::mongodb
