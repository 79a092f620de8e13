#include "shard/server/stored_figures.h"

#include <pthread.h>

#include <utility>

namespace terrane::shard {

StoredFigures::StoredFigures(std::function<terrane::v1::ShardStatistics()> read)
    : read_(std::move(read)), thread_([this] { Run(); }) {}

StoredFigures::~StoredFigures() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

terrane::v1::ShardStatistics StoredFigures::Get() {
  constexpr std::chrono::seconds kPatience(1);
  MutexLock lock(mutex_);
  const uint64_t question = ++asked_;
  // Only the first callers wait for a read that hangs.
  if (!asked_at_) asked_at_ = std::chrono::steady_clock::now();
  const auto until = *asked_at_ + kPatience;
  changed_.notify_all();
  changed_.wait_until(lock, until, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return answered_ >= question; });
  return figures_;
}

void StoredFigures::Run() {
  pthread_setname_np(pthread_self(), "statistics");
  MutexLock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_ || asked_ > answered_; });
    if (stopping_) return;
    const uint64_t question = asked_;
    const auto began = std::chrono::steady_clock::now();
    lock.unlock();
    terrane::v1::ShardStatistics figures = read_();
    lock.lock();
    figures_ = std::move(figures);
    answered_ = question;
    // The remaining callers came during this read.
    asked_at_ = asked_ > answered_ ? std::optional(began) : std::nullopt;
    changed_.notify_all();
  }
}

}  // namespace terrane::shard
