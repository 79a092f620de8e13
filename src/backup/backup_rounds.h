// The rounds of a continuous backup, in a command or in a proxy. It connects their thread with the one that renews the lease.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "backup/backup_maker.h"
#include "common/base/mutex.h"
#include "terrane/v1/jobs.pb.h"

namespace terrane::tools {

// Thread-safe, but only one thread may pass a maker.
class BackupRounds {
 public:
  explicit BackupRounds(const std::string& place) { work_.set_place(place); }

  // Also takes a new base if a command waits for one.
  absl::StatusOr<MadeBackup> Make(BackupMaker& maker);
  // Ends early if a command waits for a round. False: `cancelled` has returned true.
  bool Pause(BackupMaker& maker, std::chrono::milliseconds length, const std::function<bool()>& cancelled) const;
  void SetProgress(const std::string& line);
  void GiveUp(const absl::Status& why);
  // The next round begins at once, and takes a new base.
  void WishNewBase();

  v1::LeaseBackupRequest::Work work() const;
  void Hear(const v1::LeaseBackupResponse::Lease& lease);

 private:
  bool WantsBase() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return wishes_base_ || wanted_base_ms_ > base_ms_; }
  bool IsAsked() const;

  mutable Mutex mutex_;
  v1::LeaseBackupRequest::Work work_ ABSL_GUARDED_BY(mutex_);
  int64_t until_ms_ ABSL_GUARDED_BY(mutex_) = 0;  // this field and the next: of the last finished base
  int64_t base_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t wanted_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t wanted_base_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  bool wishes_base_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace terrane::tools
