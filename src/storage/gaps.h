// Internal: remembers gaps, the ranges of a family in which readers have found many deleted keys and no live one. RocksDB
// visits each deleted key until a compaction removes it. Without this memory, a queue would get slower with each job.
//
// A gap is empty in every snapshot from its sequence number on. That stays true because a key is cut out of its gap before
// it is written. To forget a gap is always safe. Thread-safe; the memory is bounded.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/mutex.h"

namespace terrane::storage {

// The least key that is greater.
inline std::string KeyAfter(std::string_view key) {
  return std::string(key) + '\0';
}

class Gaps {
 public:
  // How many puts and ingests have ended. A snapshot that is taken afterwards shows them.
  struct Moment {
    uint64_t puts = 0;
    uint64_t ingests = 0;
  };
  Moment Now() const { return {puts_ended_.load(), ingests_ended_.load()}; }

  // Around each write, one write at a time.
  void BeginPut(std::string_view key);
  // Only the writer changes puts_begun_, so it reads that without the lock.
  void EndPuts() { puts_ended_.store(ABSL_TS_UNCHECKED_READ(puts_begun_), std::memory_order_release); }
  // Around the ingest of files, which may have any keys.
  void BeginIngest();
  void EndIngest();

  // A snapshot has no key from `min` up to, but not including, `max`.
  struct Finding {
    std::string_view min;
    std::string_view max;
    std::string_view deleted;  // one of the deleted keys
    size_t visited = 0;        // how many of them the reader has passed
    Moment moment;             // from before the snapshot
    uint64_t sequence = 0;     // of the snapshot
    uint64_t oldest = 0;       // sequence number of the oldest snapshot in use
  };
  void Learn(const Finding& finding);

  // A reader wants the keys from `border` on or, backward, those before it. Returns a border further on that gives the same
  // keys in its snapshot, if one is known.
  std::optional<std::string> Jump(std::string_view border, uint64_t sequence, bool backward) const;

 private:
  struct Gap {
    std::string max;
    uint64_t since = 0;
  };

  void Add(std::string_view min, std::string_view max, uint64_t since) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void FillHoles(std::string_view min, std::string_view max, uint64_t since) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Join(const Finding& finding) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Shrink() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::map<std::string, Gap, std::less<>> gaps_ ABSL_GUARDED_BY(mutex_);  // by their least keys; they do not overlap
  std::atomic<bool> any_{false};                                          // false: there is no gap
  // Of the last findings. Gaps with one of them are worth keeping.
  std::deque<std::string> deleted_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::string> puts_ ABSL_GUARDED_BY(mutex_);  // the last ones, which a reader may not have seen
  size_t put_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t puts_begun_ ABSL_GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> puts_ended_{0};
  uint64_t ingests_begun_ ABSL_GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> ingests_ended_{0};
};

}  // namespace terrane::storage
