// State that many cores read or count at once. Each core has its own stripe with its own lock, so they do not meet.
#pragma once

#include <sched.h>

#include <array>
#include <cstddef>
#include <mutex>

namespace terrane {

// Thread-safe, if a stripe's value is used only under its mutex.
template <typename Value>
class CoreStripes {
 public:
  static constexpr size_t kCount = 32;
  struct alignas(64) Stripe {
    std::mutex mutex;
    Value value;
  };

  // The thread may be on another core a moment later.
  static size_t OfThisCore() { return static_cast<size_t>(sched_getcpu()) % kCount; }
  Stripe& operator[](size_t index) const { return stripes_[index]; }

  // Calls change(index, value) for each stripe. No reader sees only a part of these changes.
  template <typename Change>
  void ChangeAll(const Change& change) const {
    for (Stripe& stripe : stripes_) stripe.mutex.lock();
    for (size_t i = 0; i < kCount; ++i) change(i, stripes_[i].value);
    for (Stripe& stripe : stripes_) stripe.mutex.unlock();
  }

 private:
  mutable std::array<Stripe, kCount> stripes_;
};

}  // namespace terrane
