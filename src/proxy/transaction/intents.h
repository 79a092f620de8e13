// The documents that open transactions of drivers have changed at this proxy.
//
// MongoDB fails the second of two such writers at its statement. Applications rely on that: many call abortTransaction after
// any error, and after a failed commit the driver's complaint about that call hides the conflict. Correctness does not
// depend on this table, because the shard checks each commit.
#pragma once

#include <chrono>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"

namespace terrane::proxy {

// Thread-safe. Must outlive its holders.
class Intents {
 public:
  // A forgotten transaction disturbs others for no longer than this.
  static constexpr std::chrono::seconds kLongest{1};

  // The intents of one transaction. Use it on one thread at a time.
  class Holder {
   public:
    // `all`: null if the transaction neither leaves intents nor respects them.
    explicit Holder(Intents* all) : all_(all) {}
    Holder(const Holder&) = delete;
    ~Holder() { Release(); }

    // `document`: its name for claims. False: another transaction has changed it.
    bool Take(uint64_t document, const Clock& clock) {
      if (all_ == nullptr) return true;
      const MonotonicTime now = clock.Now();
      std::lock_guard lock(all_->mutex_);
      auto& [holder, since] = all_->documents_[document];
      if (holder != nullptr && holder != this && now - since < kLongest) return false;
      if (std::exchange(holder, this) != this) taken_.push_back(document);
      since = now;
      return true;
    }

    void Release() {
      if (taken_.empty()) return;
      std::lock_guard lock(all_->mutex_);
      for (const uint64_t document : std::exchange(taken_, {})) {
        const auto found = all_->documents_.find(document);
        if (found != all_->documents_.end() && found->second.first == this) all_->documents_.erase(found);
      }
    }

   private:
    Intents* const all_;
    std::vector<uint64_t> taken_;
  };

 private:
  std::mutex mutex_;
  absl::flat_hash_map<uint64_t, std::pair<const Holder*, MonotonicTime>> documents_;
};

}  // namespace terrane::proxy
