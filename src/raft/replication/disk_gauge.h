// Measures the free space of a disk on a thread of its own, so that a hanging disk holds up no reader of the figure.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>

#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"
#include "raft/replication/file_system.h"

namespace terrane::replication {

// Thread-safe.
class DiskGauge {
 public:
  // `reserve_bytes` 0: DefaultDiskReserve.
  DiskGauge(FileSystem* file_system, std::filesystem::path directory, uint64_t reserve_bytes);
  ~DiskGauge() { Stop(); }
  DiskGauge(const DiskGauge&) = delete;
  DiskGauge& operator=(const DiskGauge&) = delete;

  // May be called twice.
  void Stop();
  // The last figure; nullopt: the disk does not tell.
  std::optional<DiskSpace> Space() const;
  // How much of that disk must stay free.
  uint64_t Reserve(const DiskSpace& space) const;

 private:
  void Measure();

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  const uint64_t reserve_bytes_;
  mutable Mutex mutex_;
  std::optional<DiskSpace> space_ ABSL_GUARDED_BY(mutex_);
  LoopThread loop_;
};

}  // namespace terrane::replication
