// The changes of large open transactions, with their indexes. So a statement costs the same however many came before it. The
// proxy has the truth: what is forgotten here, it sends again.
#pragma once

#include <cstdint>
#include <list>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "shard/history/memory_overlay.h"
#include "shard/transaction/lock_table.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. One request at a time has the changes of a name; another one finds nothing.
class KeptChanges {
 public:
  // Returns the own changes of the request's transaction. Null: the request builds on changes that are not here.
  std::shared_ptr<MemoryOverlay> Take(const terrane::v1::ShardEvaluateRequest& request);
  // Keeps them if the request asks for that. Call it before the request is answered.
  void GiveBack(const terrane::v1::ShardEvaluateRequest& request, std::shared_ptr<MemoryOverlay> changes,
                MonotonicTime now);
  // The transaction has ended. Cheap, because Tidy frees its memory.
  void End(LockHolder holder);
  void Tidy(MonotonicTime now);

 private:
  struct Kept {
    uint64_t name = 0;
    LockHolder holder;
    uint64_t until = 0;
    std::shared_ptr<MemoryOverlay> changes;
    size_t bytes = 0;
    MonotonicTime used{};
  };
  using List = std::list<Kept>;

  // Its memory is freed with `removed`.
  void Remove(List::iterator kept, List* removed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  List all_ ABSL_GUARDED_BY(mutex_);  // the one that was used longest ago comes first
  absl::flat_hash_map<uint64_t, List::iterator> by_name_ ABSL_GUARDED_BY(mutex_);
  List ended_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;  // of all_
};

}  // namespace terrane::shard
