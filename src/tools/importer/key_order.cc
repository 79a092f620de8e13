#include "tools/importer/key_order.h"

#include <algorithm>

namespace terrane::tools {

KeyOrder::Turn::Turn(KeyOrder& order, int64_t batch, const std::set<std::string>& keys) : order_(order), batch_(batch) {
  MutexLock lock(order_.mutex_);
  order_.changed_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_.mutex_) { return order_.next_ == batch_; });
  order_.writing_[batch_] = &keys;
  ++order_.next_;
  order_.changed_.notify_all();
  order_.changed_.wait(lock,
                       [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_.mutex_) { return order_.IsFree(batch_, keys); });
}

KeyOrder::Turn::~Turn() {
  MutexLock lock(order_.mutex_);
  order_.writing_.erase(batch_);
  order_.changed_.notify_all();
}

bool KeyOrder::IsFree(int64_t batch, const std::set<std::string>& keys) const {
  return std::none_of(writing_.begin(), writing_.lower_bound(batch), [&keys](const auto& earlier) {
    return std::any_of(keys.begin(), keys.end(),
                       [&earlier](const std::string& key) { return earlier.second->contains(key); });
  });
}

}  // namespace terrane::tools
