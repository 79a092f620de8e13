// Measures how long a store waits for its disk, so that a replica with a slow or hanging disk does not lead.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"

namespace rocksdb {
class FileSystem;
}

namespace terrane::storage {

// Thread-safe, and never blocks on the disk. A fast operation takes no lock, and writes only a cache line of its own.
class DiskWatch {
 public:
  enum class Kind : uint8_t {
    kRead,            // a request or the apply thread waits for it
    kBackgroundRead,  // of a compaction, or of a thread with a low priority, which may also wait for a core
    kFileWrite,       // a write or sync of a flush or compaction
    kBatch,           // a write to memory, which waits only if flushes or compactions lag behind
  };
  // A healthy disk may be busy with these for a while. They count from these ages on, or while a batch waits.
  static constexpr std::chrono::seconds kBackgroundReadHangs{5};
  static constexpr std::chrono::seconds kFileWriteHangs{20};
  // A slow disk is slow between two reads too.
  static constexpr std::chrono::milliseconds kSlowRead{200};
  static constexpr std::chrono::seconds kSlowReadCounts{5};

  // An operation is under way while this object exists. `watch` may be null.
  class Operation {
   public:
    // `is_block`: it reads a single block, so its duration says how slow the disk is.
    Operation(DiskWatch* watch, Kind kind, bool is_block = false);
    ~Operation();
    Operation(const Operation&) = delete;
    Operation& operator=(const Operation&) = delete;

   private:
    DiskWatch* const watch_;
    const Kind kind_;
    const bool is_block_;
    MonotonicTime began_{0};
    std::atomic<uint64_t>* slot_ = nullptr;
  };

  explicit DiskWatch(const Clock* clock = Clock::System()) : clock_(clock) {}

  // The age of the oldest operation that counts, or the duration of a recent slow read.
  std::chrono::milliseconds Wait() const;
  // Whether one of the last reads of a block took much longer than a copy from the kernel's cache.
  bool ReadsAreSlow() const { return slow_for_reads_.load(std::memory_order_relaxed) > 0; }

 private:
  struct alignas(64) Slot {
    std::atomic<uint64_t> operation{0};  // its beginning in microseconds, and its kind; 0: the slot is free
    std::atomic<int> thread{0};
  };
  void NoteBlockRead(MonotonicTime took);
  void NoteSlowRead(MonotonicTime took, MonotonicTime now);

  const Clock* const clock_;
  std::atomic<int> slow_for_reads_{0};
  // Further operations are not measured. Those in the slots are older anyway.
  std::array<Slot, 256> slots_;
  mutable Mutex mutex_;
  MonotonicTime slow_read_ ABSL_GUARDED_BY(mutex_){0};
  MonotonicTime slow_read_until_ ABSL_GUARDED_BY(mutex_){0};
};

// How often this thread has read from a table file of a file system that Watched returns.
uint64_t FileReadsOfThisThread();

// While `is_on`, the reads of this thread fail at once in each file system that Watched returns.
class RefusedReads {
 public:
  explicit RefusedReads(bool is_on) : were_on_(std::exchange(are_on, is_on)) {}
  ~RefusedReads() { are_on = were_on_; }
  RefusedReads(const RefusedReads&) = delete;
  RefusedReads& operator=(const RefusedReads&) = delete;

  static bool AreOn() { return are_on; }

 private:
  static inline thread_local bool are_on = false;
  const bool were_on_;
};

// For the store only: `target`, whose reads, writes and syncs of files are reported to `watch`.
std::shared_ptr<rocksdb::FileSystem> Watched(std::shared_ptr<rocksdb::FileSystem> target,
                                             std::shared_ptr<DiskWatch> watch);

}  // namespace terrane::storage
