// Reads a damaged file again while the leader serves with it, because no replica has a sound state. Shared storage may fail
// for all replicas and then recover. The other replicas can then fetch the leader's state.
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "common/runtime/periodic.h"
#include "raft/replication/replicated_log.h"
#include "storage/store.h"
#include "storage/table_files.h"

namespace terrane::shard {

// Reads the table file that the text names. False if it names none: checksums cannot show that a wrong digest is gone.
bool FileDamageIsGone(const storage::TableFiles& tables, const std::string& damage,
                      const storage::TableFiles::Pace& pace);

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
