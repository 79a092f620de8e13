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

  // Until then, it has only its first figure. `bytes_to_come`: the room that entries will take which wait in memory.
  void Start(std::function<uint64_t()> bytes_to_come);
  // May be called twice.
  void Stop();
  // The last figure; nullopt: the disk does not tell.
  std::optional<DiskSpace> Space() const;
  // How much of that disk must stay free.
  uint64_t Reserve(const DiskSpace& space) const;
  // Whether entries of this size leave the state machine room to write and compact its files. A follower can take many
  // between two measurements, so it must report them with NoteEntries.
  bool HasRoomFor(uint64_t entry_bytes);
  void NoteEntries(uint64_t bytes) { noted_bytes_ += static_cast<int64_t>(bytes); }
  // Whether the last entries that found no room would still find none, or any others.
  bool IsNearlyFull() const { return noted_bytes_ + refused_bytes_ > most_noted_bytes_; }

  // An entry is written to the log and to the state machine.
  static constexpr int64_t kCopiesOfEntry = 2;

 private:
  // Returns how long the figure stays good enough.
  std::chrono::milliseconds Measure(const std::function<uint64_t()>& bytes_to_come);

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  const uint64_t reserve_bytes_;
  const std::function<uint64_t()> unflushed_bytes_;
  std::atomic<int64_t> noted_bytes_{0};  // since the start
  std::atomic<int64_t> most_noted_bytes_{INT64_MAX};
  std::atomic<int64_t> refused_bytes_{0};
  mutable Mutex mutex_;
  std::optional<DiskSpace> space_ ABSL_GUARDED_BY(mutex_);
  LoopThread loop_;
};

}  // namespace terrane::replication
