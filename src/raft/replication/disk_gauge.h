// Measures the free space of a disk on a thread of its own, so that a hanging disk holds up no reader of the figure.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>

#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"
#include "raft/replication/file_system.h"

namespace terrane::replication {

// Thread-safe.
class DiskGauge {
 public:
  // `reserve_bytes` 0: DefaultDiskReserve. `unflushed_bytes`: as in ReplicatedLog::Options.
  DiskGauge(FileSystem* file_system, std::filesystem::path directory, uint64_t reserve_bytes,
            std::function<uint64_t()> unflushed_bytes);
  ~DiskGauge() { Stop(); }
  DiskGauge(const DiskGauge&) = delete;
  DiskGauge& operator=(const DiskGauge&) = delete;

  // May be called twice.
  void Stop();
  // The last figure; nullopt: the disk does not tell.
  std::optional<DiskSpace> Space() const;
  // How much of that disk must stay free.
  uint64_t Reserve(const DiskSpace& space) const;
  // Whether further entries would leave the state machine no room to write and compact its files.
  bool IsNearlyFull() const { return is_nearly_full_; }

 private:
  // Returns how long the figure stays good enough.
  std::chrono::milliseconds Measure();

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  const uint64_t reserve_bytes_;
  const std::function<uint64_t()> unflushed_bytes_;
  std::atomic<bool> is_nearly_full_{false};
  mutable Mutex mutex_;
  std::optional<DiskSpace> space_ ABSL_GUARDED_BY(mutex_);
  LoopThread loop_;
};

}  // namespace terrane::replication
