// The copies of dropped collections whose retry records this shard still keeps (docs/internals/retries.md). Only entries of
// the log change the list, so every replica has the same one.
//
// The column family `state` has a DropCopy for each copy, named "dropped/" and a number. The numbers have no gaps, and the
// record "dropped" has the first one.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Thread-safe; does not block. Only the apply thread changes it.
class DroppedRecords {
 public:
  // kDataLoss: a record is damaged.
  absl::Status Load(const storage::ReadView& view);
  // Does nothing if the copy is in the list.
  void Add(const terrane::v1::DropCopy& drop, storage::ApplyBatch* batch);
  // Removes the oldest copies, as long as their time is before `before_ms`.
  std::vector<CopyId> TakeExpired(int64_t before_ms, storage::ApplyBatch* batch);

  // Whether TakeExpired would return a copy.
  bool HasExpired(int64_t before_ms) const;
  bool Has(CopyId copy) const;
  std::vector<CopyId> Copies() const;
  std::vector<CopyId> CopiesOf(CollectionId collection) const;

 private:
  struct Kept {
    CopyId copy;
    int64_t until_ms = 0;
  };

  mutable Mutex mutex_;
  uint64_t first_number_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Kept> kept_ ABSL_GUARDED_BY(mutex_);  // in the order of their drops
  std::map<CopyId, CollectionId> collections_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
