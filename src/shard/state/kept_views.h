// Views of the store at the positions of KeepView entries. All replicas have the same ones, so `terrane verify` can compare
// them while writes continue.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe.
class KeptViews {
 public:
  void Keep(CopyId copy, std::shared_ptr<const storage::ReadView> view);
  // A view keeps old data on the disk. So call this now and then; it forgets those that no request has used for a minute.
  void Expire();
  // Returns and forgets the view of this position; null if there is none.
  std::shared_ptr<const storage::ReadView> Take(Position position);
  // Blocks on the disk. `continues` returns false to stop.
  absl::StatusOr<terrane::v1::HashViewResponse> Hash(const terrane::v1::HashViewRequest& request,
                                                     const std::function<bool()>& continues);

 private:
  struct Kept {
    CopyId copy;
    std::shared_ptr<const storage::ReadView> view;
    MonotonicTime used{0};
  };
  // Has no view if there is none at this position.
  Kept Use(Position position);

  Mutex mutex_;
  std::map<Position, Kept> views_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
