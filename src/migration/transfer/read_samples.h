// Collects some of the reads that applications send for chunks whose moves mirror them.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Runs the read on a copy, without the ownership gate. Returns the checksum of its answer, or nullopt if it takes too long
// or fails.
using ReplayRead = std::function<std::optional<uint32_t>(const std::shared_ptr<const storage::ReadView>&, CopyId,
                                                         const terrane::v1::MirroredRead&)>;

// Thread-safe.
class ReadSamples {
 public:
  // Both are cheap while no move asks.
  void Offer(const terrane::v1::ShardGetRequest& request);
  void Offer(const terrane::v1::ShardScanRequest& request);

  // Returns the reads since the last call for this move, and collects further ones for a few seconds.
  std::vector<terrane::v1::MirroredRead> Take(MigrationId move, CopyId copy, const KeyRange& range);

 private:
  struct Interest {
    CopyId copy;
    KeyRange range;
    MonotonicTime until{0};
    std::vector<terrane::v1::MirroredRead> reads;
  };
  // Null: no move wants a read of this route.
  terrane::v1::MirroredRead* Add(const terrane::v1::Route& route) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<bool> wanted_{false};
  Mutex mutex_;
  std::map<MigrationId, Interest> interests_ ABSL_GUARDED_BY(mutex_);
};

// Runs these reads for at most a tenth of a second, and calls `answered` for each that has an answer.
void ReplayAll(const ReplayRead& replay, const std::shared_ptr<const storage::ReadView>& view, CopyId copy,
               const std::function<void(const terrane::v1::MirroredRead&, uint32_t answer, int64_t us)>& answered,
               const std::vector<terrane::v1::MirroredRead>& reads);

}  // namespace terrane::shard
