#include "raft/replication/replica/inbox.h"

#include <algorithm>
#include <utility>

namespace terrane::replication {

uint64_t InboxCostOf(const PeerBatch& batch) {
  uint64_t cost = 64;
  for (const raft::Message& message : batch.messages) {
    cost += 64;
    for (const raft::Entry& entry : message.entries) cost += raft::Cost(entry);
  }
  return cost;
}

void Inbox::Push(PeerBatch&& batch) {
  const uint64_t cost = InboxCostOf(batch);
  {
    const MutexLock lock(mutex_);
    if (bytes_ + cost > max_bytes_ && bytes_ > 0) return;
    bytes_ += cost;
    batches_.push_back(std::move(batch));
  }
  wake_.notify_one();
}

bool Inbox::IsEmpty() const {
  const MutexLock lock(mutex_);
  return batches_.empty();
}

std::deque<PeerBatch> Inbox::TakeAll() {
  const MutexLock lock(mutex_);
  bytes_ = 0;
  return std::exchange(batches_, {});
}

bool Inbox::Wait() {
  MutexLock lock(mutex_);
  const MonotonicTime sleep = MonotonicTime(deadline_.load()) - clock_->Now();
  wake_.wait_for(lock, std::max(sleep, MonotonicTime(0)),
                 [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stop_ || woken_ || !batches_.empty(); });
  if (stop_) return false;
  woken_ = false;
  return true;
}

void Inbox::Wake() {
  {
    const MutexLock lock(mutex_);
    woken_ = true;
  }
  wake_.notify_one();
}

void Inbox::Stop() {
  {
    const MutexLock lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
}

}  // namespace terrane::replication
