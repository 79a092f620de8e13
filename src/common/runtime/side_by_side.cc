#include "common/runtime/side_by_side.h"

#include <algorithm>
#include <atomic>
#include <memory>

#include "common/base/mutex.h"

namespace terrane {
namespace {

// Shared with the pool. A thread that begins after the last call uses nothing else.
class SharedWork {
 public:
  SharedWork(size_t count, absl::FunctionRef<void(size_t)> work) : count_(count), work_(work), left_(count) {}

  void Take() {
    size_t done = 0;
    for (size_t next = next_++; next < count_; next = next_++, ++done) work_(next);
    if (done == 0 || left_.fetch_sub(done) != done) return;
    MutexLock lock(mutex_);
    has_ended_ = true;
    lock.unlock();
    ended_.notify_one();
  }
  void Await() {
    MutexLock lock(mutex_);
    ended_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return has_ended_; });
  }

 private:
  const size_t count_;
  const absl::FunctionRef<void(size_t)> work_;
  std::atomic<size_t> next_{0};
  std::atomic<size_t> left_;
  Mutex mutex_;
  ConditionVariable ended_;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
};

void Divide(Executor* pool, size_t count, size_t helpers, bool takes_part, absl::FunctionRef<void(size_t)> work) {
  if (pool == nullptr || helpers == 0) {
    for (size_t i = 0; i < count; ++i) work(i);
    return;
  }
  const auto shared = std::make_shared<SharedWork>(count, work);
  size_t posted = 0;
  while (posted < helpers && pool->Post([shared] { shared->Take(); })) ++posted;
  if (takes_part || posted == 0) shared->Take();
  shared->Await();
}

}  // namespace

void WorkSideBySide(Executor* pool, size_t count, size_t threads, absl::FunctionRef<void(size_t)> work) {
  Divide(pool, count, std::max<size_t>(std::min(count, threads), 1) - 1, /*takes_part=*/true, work);
}

void HandOverWork(Executor* pool, size_t count, size_t threads, absl::FunctionRef<void(size_t)> work) {
  Divide(pool, count, std::min(count, threads), /*takes_part=*/false, work);
}

}  // namespace terrane
