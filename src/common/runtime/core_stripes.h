// State that many cores read or count at once. Each core has its own stripe with its own lock, so they do not meet.
#pragma once

#include <sched.h>

#include <array>
#include <cstddef>

#include "common/base/mutex.h"

namespace terrane {

// Thread-safe.
template <typename Value>
class CoreStripes {
 public:
  static constexpr size_t kCount = 32;
  struct alignas(64) Stripe {
    Mutex mutex;
    Value value ABSL_GUARDED_BY(mutex);
  };

  // The thread may be on another core a moment later.
  static size_t OfThisCore() { return static_cast<size_t>(sched_getcpu()) % kCount; }
  Stripe& operator[](size_t index) const { return stripes_[index]; }
  // For a value that consists of atomics, and so needs no lock.
  Value& AtomicsAt(size_t index) const ABSL_NO_THREAD_SAFETY_ANALYSIS { return stripes_[index].value; }

  // Calls change(index, value) for each stripe. No reader sees only a part of these changes.
  // The analysis cannot follow locks that a loop takes.
  template <typename Change>
  void ChangeAll(const Change& change) const ABSL_NO_THREAD_SAFETY_ANALYSIS {
    for (Stripe& stripe : stripes_) stripe.mutex.lock();
    for (size_t i = 0; i < kCount; ++i) change(i, stripes_[i].value);
    for (Stripe& stripe : stripes_) stripe.mutex.unlock();
  }

 private:
  mutable std::array<Stripe, kCount> stripes_;
};

}  // namespace terrane
