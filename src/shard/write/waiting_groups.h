// Writes that wait for the latch of the same document. The first one takes the latch for all, so that they share a log entry
// and its sync.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"

namespace terrane::shard {

class WriteOperation;

// Thread-safe.
class WaitingGroups {
 public:
  using Group = std::vector<std::shared_ptr<WriteOperation>>;

  // False: the write is the first one. It must acquire the latch, and then call Close.
  bool Join(const std::string& name, std::shared_ptr<WriteOperation> write) {
    std::lock_guard lock(mutex_);
    const auto [group, is_first] = groups_.try_emplace(name);
    if (!is_first) group->second.push_back(std::move(write));
    return !is_first;
  }
  // Returns those that have joined, in their order. Later ones begin another group.
  Group Close(const std::string& name) {
    std::lock_guard lock(mutex_);
    return std::move(groups_.extract(name).mapped());
  }

 private:
  std::mutex mutex_;
  absl::flat_hash_map<std::string, Group> groups_;
};

}  // namespace terrane::shard
