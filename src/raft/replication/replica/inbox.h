// What the loop thread waits for: batches from peers, its deadline, or a call to wake up.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

// About how much memory the batch takes.
uint64_t InboxCostOf(const PeerBatch& batch);

// Thread-safe. It takes no other lock while it holds its own.
class Inbox {
 public:
  Inbox(Clock* clock, uint64_t max_bytes) : clock_(clock), max_bytes_(max_bytes) {}

  // Drops the batch if the inbox is full. Raft sends lost messages again.
  void Push(PeerBatch&& batch);
  bool IsEmpty() const;
  std::deque<PeerBatch> TakeAll();

  // The loop sleeps here until its next round is due. Returns false after Stop.
  bool Wait();
  // The next Wait ends at this time at the latest.
  void SetDeadline(MonotonicTime deadline) { deadline_ = deadline.count(); }
  // Ends the current Wait, or the next one.
  void Wake();
  // Wakes the loop if it would sleep beyond this time.
  void WakeBy(MonotonicTime time) {
    if (time.count() < deadline_) Wake();
  }
  void Stop();

 private:
  Clock* const clock_;
  const uint64_t max_bytes_;
  mutable Mutex mutex_;
  ConditionVariable wake_;
  std::deque<PeerBatch> batches_ ABSL_GUARDED_BY(mutex_);
  uint64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool woken_ ABSL_GUARDED_BY(mutex_) = false;
  bool stop_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<int64_t> deadline_{0};
};

}  // namespace terrane::replication
