// When each collection has last changed on this replica. Proxies wait here on behalf of their change streams.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/runtime/long_polls.h"

namespace terrane::shard {

// Thread-safe, except for the applier's part. It may report a change that is none, but misses none.
class RecentChanges {
 public:
  using Times = absl::flat_hash_map<uint32_t, uint64_t>;  // by the id of a collection
  static constexpr size_t kMostCollections = 100'000;

  // ---- for the applier ----
  // An entry changes documents of the collection, or prepares that.
  void Note(uint32_t collection, uint64_t time) { noted_[collection] = time; }
  // The store and the locks show all entries up to `time`.
  void Publish(uint64_t time);
  // Any collection may have changed up to `time`.
  void Forget(uint64_t time);

  // The time of the last published entry. No entry up to it will follow.
  uint64_t applied_time() const { return applied_time_.load(); }
  // The collections that have changed after the given times, with those of their last changes.
  Times ChangedAfter(const Times& after) const;
  // Calls `then` with the same, as soon as there is one, or when the caller asks again. kUnavailable: Stop was called.
  void Await(uint64_t caller, Times after, std::function<bool()> cancelled,
             std::function<void(absl::StatusOr<Times>)> then);
  void Stop();

 private:
  using Polls = LongPolls<std::shared_ptr<const Times>>;
  Times ChangedAfterLocked(const Times& after) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Times noted_;
  std::atomic<uint64_t> applied_time_{0};
  mutable Mutex mutex_;
  Times latest_ ABSL_GUARDED_BY(mutex_);
  uint64_t unknown_until_ ABSL_GUARDED_BY(mutex_) = 0;  // counts for the collections that latest_ lacks
  Polls polls_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
