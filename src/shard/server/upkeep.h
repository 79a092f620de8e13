// The periodic work on a replica's store, on three threads. One expires documents and retry records and trims the oplog, one
// compacts, and one adjusts the write brake.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <shared_mutex>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/runtime/periodic.h"
#include "migration/transfer/segment_files.h"
#include "shard/jobs/expiry.h"
#include "shard/jobs/retention.h"
#include "shard/server/attendance.h"
#include "shard/server/shard_host.h"

namespace terrane::shard {

// One thread starts and stops it.
class Upkeep {
 public:
  // `attendance` knows the time by which data expires. The pointers must outlive this object.
  void Start(ShardHost* host, SegmentFiles* files, const Attendance* attendance, RetentionOptions retention);
  // Makes expiry and compaction end their present runs soon, and all later ones. Does not block; may come before Start.
  void Interrupt() { interrupted_ = true; }
  // Waits for the threads. Call it only after Start.
  void Stop();

  // As ShardServer::WhileFilesRest. Any thread may call it after Start.
  absl::Status WhileFilesRest(const std::function<void()>& wait);

 private:
  void ExpireAndTrim();
  // Takes several steps, but not so many that the other work of its thread waits long. True: there is more to do.
  bool ExpireRetries();
  void ExpireDocuments();
  bool WritesAreLocked() const;
  bool Pauses() const { return rests_ > 0 || interrupted_; }

  ShardHost* host_ = nullptr;
  SegmentFiles* files_ = nullptr;
  const Attendance* attendance_ = nullptr;
  std::unique_ptr<Retention> retention_;
  std::unique_ptr<Expiry> expiry_;
  MonotonicTime trimmed_at_{0};  // only retention_loop_ uses these two
  MonotonicTime expired_at_{0};
  // The runs of retention_loop_ and compaction_loop_ share it, and WhileFilesRest takes it alone.
  std::shared_mutex running_;  // Not checked: it guards no field, and SharedMutex cannot try to lock
  std::atomic<int> rests_{0};  // calls of WhileFilesRest
  std::atomic<bool> interrupted_{false};
  std::unique_ptr<Periodic> retention_loop_;
  std::unique_ptr<Periodic> compaction_loop_;
  std::unique_ptr<Periodic> brake_loop_;
};

}  // namespace terrane::shard
