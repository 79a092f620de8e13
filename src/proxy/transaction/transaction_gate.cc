#include "proxy/transaction/transaction_gate.h"

#include <utility>

namespace terrane::proxy {

void TransactionGate::Enter(Entered then) {
  MutexLock lock(mutex_);
  if (is_closed_) return waiting_.push_back(std::move(then));
  const auto place = open_.insert(open_.end(), clock_.Now());
  lock.unlock();
  then(std::make_unique<Pass>(shared_from_this(), place));
}

void TransactionGate::Leave(std::list<MonotonicTime>::iterator place) {
  const MutexLock lock(mutex_);
  open_.erase(place);
  if (is_closed_ && open_.empty()) emptied_.notify_all();
}

bool TransactionGate::Close(std::chrono::milliseconds patience, std::chrono::milliseconds longest) {
  MutexLock lock(mutex_);
  if (!open_.empty() && clock_.Now() - open_.front() > patience) return false;
  is_closed_ = true;
  const uint64_t closing = ++closings_;
  const bool is_empty =
      emptied_.wait_for(lock, patience, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return open_.empty(); });
  lock.unlock();
  if (!is_empty) {
    Open();
    return false;
  }
  // The metadata service may be lost during the switch.
  timer_.After(longest, [self = shared_from_this(), closing] {
    MutexLock again(self->mutex_);
    const bool is_same = self->closings_ == closing;
    again.unlock();
    if (is_same) self->Open();
  });
  return true;
}

void TransactionGate::NoteSnapshot() {
  const MutexLock lock(mutex_);
  last_snapshot_ = clock_.Now();
}

bool TransactionGate::HasSnapshots() {
  constexpr std::chrono::minutes kUsualLifeOfASnapshot(5);
  const MutexLock lock(mutex_);
  return last_snapshot_ && clock_.Now() - *last_snapshot_ < kUsualLifeOfASnapshot;
}

void TransactionGate::Open() {
  MutexLock lock(mutex_);
  is_closed_ = false;
  std::vector<Entered> waiting = std::exchange(waiting_, {});
  lock.unlock();
  for (Entered& then : waiting)
    timer_.After({}, [self = shared_from_this(), then = std::move(then)]() mutable { self->Enter(std::move(then)); });
}

}  // namespace terrane::proxy
