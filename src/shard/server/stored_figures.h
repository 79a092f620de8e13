// The statistics of a shard that come from its disk. A thread of their own reads them, so that reports continue while the
// disk hangs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <thread>

#include "common/base/mutex.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::shard {

// Thread-safe. The destructor waits for the disk.
class StoredFigures {
 public:
  explicit StoredFigures(std::function<terrane::v1::ShardStatistics()> read);
  ~StoredFigures();

  // Figures that were read after this call began. If the disk is slow, the last known ones, after at most a second.
  terrane::v1::ShardStatistics Get();

 private:
  void Run();

  const std::function<terrane::v1::ShardStatistics()> read_;
  Mutex mutex_;
  ConditionVariable changed_;
  terrane::v1::ShardStatistics figures_ ABSL_GUARDED_BY(mutex_);
  uint64_t asked_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t answered_ ABSL_GUARDED_BY(mutex_) = 0;
  // For the read that is awaited or under way.
  std::optional<std::chrono::steady_clock::time_point> asked_at_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace terrane::shard
