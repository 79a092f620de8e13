// Which shards have a part of a collection, or are about to get one.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "common/base/mutex.h"
#include "metadata/state/state.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::metadata {

// Thread-safe. It remembers its answers until the state changes, because a collection may have many chunks.
class ConcernedShards {
 public:
  // Removes the shards that have nothing of the named collections.
  void KeepIn(const State& state, v1::ChangeSourcesResponse* sources);

 private:
  const std::set<std::string>& Of(const State& state, uint32_t collection) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  Revision revision_ ABSL_GUARDED_BY(mutex_);
  std::map<uint32_t, std::set<std::string>> by_collection_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
