// Compares this replica's copies on disk with their running digests, for the leader that verifies a move.
//
// Hashing a large copy takes longer than a call should last. So the audit runs on a thread of its own, with low
// priority, and the caller asks again and again how far it is. A lost answer or connection costs nothing.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "storage/store.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe.
class BackgroundAudits {
 public:
  struct Options {
    int64_t range_bytes = 8 << 20;                       // hashed between two reports of progress
    int64_t part_bytes = 256 << 20;                      // hashed from one view
    std::chrono::milliseconds forget_after{60000};       // an audit ends if no request for it comes in this time
    std::function<absl::Status(CopyId)> await_segments;  // as in ImportHost
  };

  // The store must outlive this object.
  explicit BackgroundAudits(storage::Store* store) : BackgroundAudits(store, Options()) {}
  BackgroundAudits(storage::Store* store, const Options& options);
  // Ends all audits and waits for them.
  ~BackgroundAudits();

  // Starts the audit that request.run() names, unless it has begun, and returns at once. While it is under way the
  // answer has only `under_way` and the number of bytes hashed. One audit runs for each chunk: another number ends the
  // one before. kDataLoss: the disk cannot be read. kNotFound: the copy has no chunk with exactly this range.
  absl::StatusOr<terrane::v1::AuditResponse> Ask(const terrane::v1::AuditRequest& request);

 private:
  class Run;

  storage::Store* const store_;
  const Options options_;
  Mutex mutex_;
  // By copy and range.min.
  std::map<std::pair<CopyId, std::string>, std::unique_ptr<Run>> runs_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
