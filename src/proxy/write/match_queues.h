// Lets writes take turns that want the same first match of a sort, such as the workers of a job queue. Side by side, all but one
// would lose it and search again.
//
// Nothing shows beforehand that two filters have the same match. So a write that has lost opens a queue, and similar ones join it
// for a while.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/runtime/task.h"
#include "proxy/transaction/turns.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// Thread-safe.
class MatchQueues {
 public:
  // The timer must stop before this object is destroyed.
  explicit MatchQueues(Timer* timer) : timer_(*timer) {}

  // The place of one write. Its turn ends with it, or after a short time, since it may wait for a lock.
  class Place {
   public:
    Place(MatchQueues* queues, CollectionId collection, const v1::WriteStatement& statement);
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;
    ~Place();

    // Call it before each search. Returns whether the write has a turn.
    Task<bool> AwaitTurn(bool has_lost);

   private:
    class Turn;

    MatchQueues& queues_;
    const uint64_t name_;  // 0: the statement has no sort
    std::shared_ptr<Turn> turn_;
  };

 private:
  struct Queue {
    std::weak_ptr<Turns> turns;
    int free_places = 0;  // for writes that have not lost
  };

  // Null: the write need not wait.
  std::shared_ptr<Turns> Join(uint64_t name, bool has_lost);

  Timer& timer_;
  Mutex mutex_;
  absl::flat_hash_map<uint64_t, Queue> queues_ ABSL_GUARDED_BY(mutex_);
  size_t most_queues_ ABSL_GUARDED_BY(mutex_) = 0;  // before the empty ones are removed
};

}  // namespace terrane::proxy
