#include "common/runtime/loop_thread.h"

#include <utility>

namespace terrane {

void LoopThread::Poke() {
  const MutexLock lock(mutex_);
  if (!std::exchange(poked_, true)) wake_.notify_all();
}

void LoopThread::BeginStop() {
  const MutexLock lock(mutex_);
  stopping_ = true;
  wake_.notify_all();
}

void LoopThread::Stop() {
  BeginStop();
  if (thread_.joinable()) thread_.join();
}

bool LoopThread::stopping() const {
  const MutexLock lock(mutex_);
  return stopping_;
}

bool LoopThread::Pause(std::chrono::nanoseconds time) {
  MutexLock lock(mutex_);
  wake_.wait_for(lock, time, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_ || poked_; });
  was_poked_ = std::exchange(poked_, false);
  return !stopping_;
}

bool LoopThread::Sleep(std::chrono::nanoseconds time) {
  MutexLock lock(mutex_);
  return !wake_.wait_for(lock, time, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_; });
}

bool LoopThread::IsCalled() const {
  const MutexLock lock(mutex_);
  return stopping_ || poked_;
}

}  // namespace terrane
