// Passes the damage that a replica finds in its store on to its log, which fetches the state from another voter. Only the
// log knows the voters, so damage that comes before the log is open has to wait for it.
#pragma once

#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "raft/replication/replicated_log.h"

namespace terrane::shard {

// Thread-safe.
class DamageHandler {
 public:
  // The handler calls `log` only after OnLogOpened.
  explicit DamageHandler(std::function<replication::ReplicatedLog*()> log) : log_(std::move(log)) {}

  // For storage::StoreOptions::on_damage. Returns false if no other voter has the data.
  bool TakeOver(const absl::Status& why);
  // Passes on the damage that has waited. Ends the process if no other voter has the data.
  void OnLogOpened();
  // The replica is stopping, so the handler ignores further damage.
  void Stop();

 private:
  const std::function<replication::ReplicatedLog*()> log_;
  Mutex mutex_;
  bool log_opened_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status met_early_ ABSL_GUARDED_BY(mutex_);  // before the log was open
};

}  // namespace terrane::shard
