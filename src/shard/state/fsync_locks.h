// The locks of db.fsyncLock() that a shard's log has. They are in the log, so that each later leader obeys them too, also
// without the metadata service. The record "fsync_locks" of the family `state` keeps the last v1::FsyncLocks.
#pragma once

#include <atomic>
#include <string_view>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

// Only the apply thread changes it; any thread may read it.
class AppliedFsyncLocks {
 public:
  // kDataLoss: the record is damaged.
  absl::Status Load(const storage::ReadView& view) {
    TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(kRecord));
    terrane::v1::FsyncLocks locks;
    if (record && !locks.ParseFromString(*record)) return DataLoss("the record ", kRecord, " is damaged");
    Set(locks);
    return absl::OkStatus();
  }
  // A deposed leader of the metadata service may have named earlier locks. They change nothing.
  void Apply(const terrane::v1::FsyncLocks& locks, storage::ApplyBatch* batch) {
    if (locks.revision() <= Get().revision()) return;
    batch->PutState(kRecord, locks.SerializeAsString());
    Set(locks);
  }

  bool Any() const { return any_; }
  terrane::v1::FsyncLocks Get() const {
    const MutexLock lock(mutex_);
    return locks_;
  }

 private:
  static constexpr std::string_view kRecord = "fsync_locks";

  void Set(const terrane::v1::FsyncLocks& locks) {
    const MutexLock lock(mutex_);
    locks_ = locks;
    any_ = !locks.ids().empty();
  }

  mutable Mutex mutex_;
  terrane::v1::FsyncLocks locks_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> any_{false};
};

}  // namespace terrane::shard
