// Keeps a write that has not seen a new validator from following that validator in the log. Only the leader validates, so
// nothing would refuse such a write when it is applied.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "common/base/ids.h"

namespace terrane::shard {

// Call Begin and ChangedAfter under the lock that orders the log's entries. The rest is thread-safe. Never blocks.
class ValidatorChanges {
 public:
  // Counts the changes that have ended.
  using Epoch = uint64_t;
  static constexpr Epoch kLatest = UINT64_MAX;

  Epoch Now() const { return now_; }

  // A validator is proposed. Call the result when writes can see the validator, or when its entry has failed.
  std::function<void()> Begin(CopyId copy) {
    const auto ended = ended_[copy] = std::make_shared<std::atomic<Epoch>>(kLatest);
    return [this, ended] { *ended = ++now_; };
  }

  // Also true while a change is under way.
  bool ChangedAfter(CopyId copy, Epoch epoch) const {
    const auto found = ended_.find(copy);
    return found != ended_.end() && *found->second > epoch;
  }

 private:
  std::atomic<Epoch> now_{0};
  std::map<CopyId, std::shared_ptr<std::atomic<Epoch>>> ended_;  // of each copy's last change
};

}  // namespace terrane::shard
