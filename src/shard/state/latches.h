// Latches: locks on documents, so that only one write at a time computes a document's new state.
//
// A write takes the latch before it reads the document and keeps it until its entry is applied. So the next write reads
// the result. A write that must wait leaves a callback and blocks no thread.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/ids.h"
#include "common/runtime/executor.h"

namespace terrane::shard {

// Names of latches: hashes, because an insert of many documents needs many. If two documents have the same one, a write
// waits once without need. Latches of different kinds have different names.
//
// Deadlocks are impossible: the latches of one Acquire are taken in ascending order. The other two kinds are for writes
// that still have to find their documents, and are taken while no other latch is held.
using LatchName = uint64_t;
LatchName DocumentLatch(CopyId copy, std::string_view shard_key, std::string_view id);
// For a new document that must be the only one with its `_id` on the shard.
LatchName IdLatch(CollectionId collection, std::string_view id);
// `among`: the shard key in which a write chooses, or its filter if it chooses in the whole collection.
LatchName SelectionLatch(CopyId copy, std::string_view among);
LatchName StatementLatch(CopyId copy, std::string_view session, int64_t statement);
// For all attempts of a write without the shard key, in any copy. Nothing acquires it, but a prepared commit locks it.
inline LatchName AttemptsLatch(std::string_view session, int64_t statement) {
  return StatementLatch(CopyId(), session, statement);
}
// Each name is this plus a number that is the same in all copies.
uint64_t PartOfCopy(CopyId copy);

// Thread-safe.
class Latches {
 public:
  // `executor` runs the writes that had to wait. It must outlive this object, and this object must outlive all Holds.
  // `on_wait` is called when a write must wait for another one, under a lock; it must not block. It may be null.
  explicit Latches(Executor* executor, std::function<void()> on_wait = nullptr)
      : executor_(executor), on_wait_(std::move(on_wait)) {}

  // Releases its latches when it is destroyed or assigned to. On any thread; never blocks.
  class Hold {
   public:
    Hold() = default;
    Hold(Latches* latches, std::vector<LatchName> names) : latches_(latches), names_(std::move(names)) {}
    Hold(Hold&& other) noexcept : latches_(other.latches_), names_(std::move(other.names_)) {
      other.latches_ = nullptr;
    }
    Hold& operator=(Hold&& other) noexcept;
    ~Hold() { Release(); }
    void Release();
    // In order.
    const std::vector<LatchName>& names() const { return names_; }

   private:
    Latches* latches_ = nullptr;
    std::vector<LatchName> names_;
  };

  // Calls `then` when all latches are held. If they are free, that is during this call. Otherwise it runs on the
  // executor or, if the executor accepts nothing, on the thread that releases the last latch. Names may be repeated and
  // in any order.
  void Acquire(std::vector<LatchName> names, std::function<void(Hold)> then);

  // Whether an operation holds the latch.
  bool Holds(LatchName name);

  // The number of waiting operations.
  size_t waiting() const;

 private:
  struct Request {
    std::vector<LatchName> names;  // sorted
    size_t held = 0;
    std::function<void(Hold)> then;
  };
  using Waiters = std::deque<std::shared_ptr<Request>>;
  struct Stripe {
    mutable std::mutex mutex;
    absl::flat_hash_map<LatchName, std::unique_ptr<Waiters>> held;  // null: no write waits
  };

  // Names that follow each other are in one stripe.
  Stripe& StripeOf(LatchName name) { return stripes_[name >> 58]; }
  void Advance(const std::shared_ptr<Request>& request);
  void Release(const std::vector<LatchName>& names);
  // Continues a request that had to wait, on this thread.
  void AdvanceHere(std::shared_ptr<Request> request);

  Executor* const executor_;
  const std::function<void()> on_wait_;
  std::array<Stripe, 64> stripes_;
};

}  // namespace terrane::shard
