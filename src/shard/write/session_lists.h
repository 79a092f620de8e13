// Finds out which sessions have retry records in a collection that has lost its name. No write under that name can arrive
// any more, so the list stays true. Each request reads some more records, until all are read.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// A chunk, or a whole dropped copy.
struct RecordPlace {
  CopyId copy;
  KeyRange range;
};

// For the removal of a shard: one page of the sessions that have records in these whole copies. Blocks.
absl::Status DescribeSessions(const storage::ReadView& view, std::vector<CopyId> copies,
                              const terrane::v1::PlaceOfRecord& from, terrane::v1::DescribeResponse* response);

// Thread-safe.
class SessionLists {
 public:
  // Reads the next records of `places`, unless another thread does. `prepared`: the ids of the records that open commits
  // will add. Returns the list once it covers all places; nullopt also if it would be too long to send.
  absl::StatusOr<std::optional<terrane::v1::SessionList>> Continue(const terrane::v1::FindRecordsRequest& request,
                                                                   std::span<const RecordPlace> places,
                                                                   std::span<const terrane::v1::RetryId> prepared,
                                                                   const storage::ReadView& view, MonotonicTime now);

 private:
  struct Scan;
  struct Slot {
    std::shared_ptr<Scan> scan;  // null: a thread has it
    MonotonicTime used{};
  };

  Mutex mutex_;
  std::map<std::pair<uint32_t, uint64_t>, Slot> slots_ ABSL_GUARDED_BY(mutex_);  // by collection and lost_name_at
  MonotonicTime cleaned_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace terrane::shard
