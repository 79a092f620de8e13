// A pointer that every request reads and that seldom changes. Readers on different cores share neither a lock nor a
// reference count.
#pragma once

#include <array>
#include <memory>

#include "common/base/mutex.h"
#include "common/runtime/core_stripes.h"

namespace terrane {

// Thread-safe. It behaves like a shared_ptr under one mutex, but use_count and owner_before of the results mean nothing.
template <typename T>
class Published {
 public:
  explicit Published(const std::shared_ptr<T>& value) { Set(value); }

  std::shared_ptr<T> Get() const {
    auto& stripe = stripes_[Stripes::OfThisCore()];
    const MutexLock lock(stripe.mutex);
    return stripe.value;
  }

  void Set(const std::shared_ptr<T>& value) {
    std::array<std::shared_ptr<T>, Stripes::kCount> next;  // then the old ones, which are released without a lock
    for (std::shared_ptr<T>& one : next) one = {std::make_shared<Holder>(Holder{value}), value.get()};
    stripes_.ChangeAll([&next](size_t index, std::shared_ptr<T>& present) { present.swap(next[index]); });
  }

 private:
  using Stripes = CoreStripes<std::shared_ptr<T>>;
  struct alignas(64) Holder {
    std::shared_ptr<T> value;
  };

  Stripes stripes_;
};

}  // namespace terrane
