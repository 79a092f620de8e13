// The query shapes that operators have blocked, as a proxy knows them.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "cluster/workload/query_shape.h"
#include "common/base/mutex.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::access {

// Thread-safe. Each thread keeps its own pointer to the blocks, and takes a shared lock only once after each change.
class QueryBlocks {
 public:
  // Takes what the event says about blocks, unless it is known already or a later event was applied.
  void Apply(const v1::WatchEvent& event);

  // One relaxed load. Ask it before any work that only Check needs.
  bool any() const { return version_.load(std::memory_order_relaxed) != 0; }
  // kFailedPrecondition with QUERY_BLOCKED names the id and the reason. Counts the refusal.
  absl::Status Check(const workload::Query& query);
  int64_t refused() const { return refused_.load(std::memory_order_relaxed); }

 private:
  struct Table;
  // Null: there are no blocks. Valid until this thread calls it again, on any object.
  const Table* TableOfThisThread() const;

  // Of table_, and unique in the process; 0 while table_ is null. Changes only under mutex_.
  std::atomic<uint64_t> version_{0};
  mutable SharedMutex mutex_;
  std::shared_ptr<const Table> table_ ABSL_GUARDED_BY(mutex_);
  uint64_t revision_ ABSL_GUARDED_BY(mutex_) = 0;  // of the event that table_ comes from
  std::atomic<int64_t> refused_{0};
};

}  // namespace terrane::access
