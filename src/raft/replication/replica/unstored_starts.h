// Stores the new starts of peers on a thread of its own, so that the loop waits for no disk.
//
// The replica acknowledges a start, and counts its votes and acknowledgements, only when it is stored (trap T51). Those
// messages wait here and then arrive again. Heartbeats and all other messages do not wait.
#pragma once

#include <deque>

#include "common/runtime/executor.h"
#include "raft/replication/identity.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

class UnstoredStarts : private ReplicaPart {
 public:
  // The messages that have waited arrive at `receiver`.
  UnstoredStarts(SharedCore* shared, ReplicaDirectory* directory, CoreDriver* driver, PeerReceiver* receiver)
      : ReplicaPart(shared), directory_(*directory), driver_(*driver), receiver_(*receiver) {}

  // Takes out of the batch what must wait until its sender's start is stored.
  void HoldLocked(PeerBatch* batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Waits for the thread.
  void Stop() { thread_.Stop(); }

 private:
  void Store();

  ReplicaDirectory& directory_;
  CoreDriver& driver_;
  PeerReceiver& receiver_;

  std::deque<PeerBatch> held_ ABSL_GUARDED_BY(mutex());
  Executor thread_{"peers", 1};
};

}  // namespace terrane::replication
