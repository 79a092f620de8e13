// Who runs each continuous backup, and who waits for it. Only the leader knows that, in memory. A lease merely keeps the proxies
// from disturbing each other, because an archive's manifest shuts its former writer out.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "metadata/state/archives.h"
#include "terrane/v1/jobs.pb.h"

namespace terrane::metadata {

inline constexpr std::chrono::seconds kBackupLease(5);

// Thread-safe, and otherwise pure.
class BackupLeases {
 public:
  struct Condition {
    std::string runner;   // empty: the lease is free
    uint64_t writer = 0;  // 0: the runner has not begun to write
    std::string progress;
    std::string gap;
    std::string failure;  // the archive has not advanced since
  };

  v1::LeaseBackupResponse Renew(const Archives& archives, const v1::LeaseBackupRequest& request, MonotonicTime now);
  // The runner hears of the request for as long as the caller repeats it.
  void Ask(const v1::AskForBackupRequest& request, MonotonicTime now);
  Condition ConditionOf(const v1::ArchiveRecord& archive, MonotonicTime now) const;
  // Also after a pause or an end, until the holder has left the archive.
  bool IsHeld(const std::string& place, MonotonicTime now) const;
  // The schedule has changed. So the holder must begin again, and what it has reported says nothing.
  void Restart(const std::string& place);

 private:
  using Work = v1::LeaseBackupRequest::Work;
  struct Lease {
    Condition condition;
    uint64_t holder = 0;
    MonotonicTime until{0};
    bool must_restart = false;
    int64_t failed_at_ms = 0;  // the archive's `archived_ms` then
    uint64_t quitter = 0;      // the last proxy that has given up. The others come first
    MonotonicTime quitter_waits_until{0};
    int64_t wanted_ms = 0;
    int64_t wanted_base_ms = 0;
    MonotonicTime wanted_until{0};
  };

  bool Grant(const v1::ArchiveRecord& archive, const v1::LeaseBackupRequest& request, MonotonicTime now, Lease* lease)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::map<std::string, Lease> leases_ ABSL_GUARDED_BY(mutex_);  // by place
  // After an election, the holders need a moment to report to the new leader.
  MonotonicTime grants_from_ ABSL_GUARDED_BY(mutex_){0};
  MonotonicTime hears_until_ ABSL_GUARDED_BY(mutex_){0};
};

}  // namespace terrane::metadata
