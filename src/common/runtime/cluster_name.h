// The id of a process's cluster, which the process may learn only after its start.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <string_view>

namespace terrane {

// Thread-safe. Get takes no lock, so each request may call it.
class ClusterName {
 public:
  // Empty: not known yet. The view is valid as long as this object.
  std::string_view Get() const { return known_.load(std::memory_order_acquire) ? name_ : std::string_view(); }

  // The first name that is not empty stays.
  void Learn(std::string_view name) {
    if (name.empty()) return;
    std::call_once(once_, [this, name] {
      name_ = name;
      known_.store(true, std::memory_order_release);
    });
  }

 private:
  std::once_flag once_;
  std::string name_;  // constant from `known_` on
  std::atomic<bool> known_{false};
};

}  // namespace terrane
