// Reads a damaged file again while the leader serves with it, because no replica has a sound state. Shared storage may fail
// for all replicas and then recover. The other replicas can then fetch the leader's state.
#pragma once

#include <atomic>
#include <functional>

#include "replication/replicated_log.h"
#include "shard/periodic.h"
#include "storage/store.h"

namespace terrane::shard {

// Has a thread of its own.
class DamageRecheck {
 public:
  // `log` returns null until the log is open. The pointers must outlive this object.
  DamageRecheck(storage::Store* store, std::function<replication::ReplicatedLog*()> log);
  ~DamageRecheck() { Stop(); }
  void Stop();

 private:
  void Recheck();

  storage::Store& store_;
  const std::function<replication::ReplicatedLog*()> log_;
  std::atomic<bool> stopping_{false};
  Periodic periodic_;
};

}  // namespace terrane::shard
