// An answer from another thread, for which a caller waits with a deadline.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>

#include "common/base/clock.h"

namespace terrane::metadata {

// Copies share the answer, so a late answer always has a place to go. Thread-safe.
template <typename T>
class Waiting {
 public:
  void Set(T value) const {
    std::lock_guard lock(shared_->mutex);
    shared_->value = std::move(value);
    shared_->ready.notify_all();
  }
  // Returns nullopt if there was no answer before the deadline.
  std::optional<T> Wait(MonotonicTime deadline) const {
    std::unique_lock lock(shared_->mutex);
    shared_->ready.wait_for(lock, deadline - Clock::System()->Now(), [this] { return shared_->value.has_value(); });
    return shared_->value;
  }

 private:
  struct Shared {
    std::mutex mutex;
    std::condition_variable ready;
    std::optional<T> value;
  };
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace terrane::metadata
