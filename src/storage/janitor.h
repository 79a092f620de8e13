// Internal: removes copies, and parts of copies, that no reader may use any more, on a thread of its own.
//
// The index entries of a part lie all over its copy's indexes, so its removal reads them all. A part of a large copy
// therefore waits for a while if it is small or more are expected, and shares that pass with the parts that follow. If the last
// part follows, no pass is needed. A pass that has begun stops too when more parts are expected, as in the next step of a drain.
//
// Large parts go by files: the pass rewrites those of the indexes, and those of the documents are deleted. Older views would
// notice that, so it waits until they have ended. They would keep the space anyway.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "storage/copy_references.h"
#include "storage/database.h"
#include "storage/rare_flush.h"

namespace terrane::storage {

class Janitor {
 public:
  struct Pace {
    size_t batch_keys;
    std::chrono::milliseconds pause;
    uint64_t least_file_drop_bytes;
    uint64_t table_file_bytes;
    std::function<bool()> is_short_of_space;  // then no part waits
  };
  // `database` returns the current database.
  Janitor(std::shared_ptr<CopyReferenceTable> references, std::function<std::shared_ptr<Database>()> database,
          Pace pace);
  ~Janitor();

  // `keeps_retries`: only for a whole copy.
  void Schedule(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done,
                bool keeps_retries = false);
  // As in Store.
  void ExpectMore(CopyId copy, bool expected);
  void SetPace(Store::RemovalPace pace);
  // Checks again whether something can be removed.
  void Wake();
  // Forgets all waiting drops, and ends a running one soon. Returns when none is running.
  void Forget();
  size_t Pending() const;

 private:
  struct Drop {
    CopyId copy;
    std::optional<KeyRange> range;
    std::function<void(absl::Status)> done;
    uint64_t number = 0;
    MonotonicTime scheduled{0};
    bool keeps_retries = false;
    uint64_t sequence = 0;  // of RocksDB, when it was scheduled
    // Estimates for a part, of its documents and those of its copy; nullopt: not known yet.
    std::optional<uint64_t> bytes = std::nullopt;
    uint64_t copy_bytes = 0;
  };
  // What the thread has found out without the lock.
  struct Circumstances {
    bool is_short_of_space = false;
    uint64_t oldest_view = 0;  // its sequence number
  };

  void Run();
  // Until then, the parts of one copy may wait for further ones.
  static MonotonicTime EndOfPatience(const Drop& first, const Drop& last, const Circumstances& now);
  // These three require mutex_. The first may release it for a while, and returns true if it has.
  bool MeasureParts(std::unique_lock<std::mutex>* lock);
  bool IsDue(const Drop& drop, const Circumstances& now) const;
  // All drops of one copy; a drop of the whole copy comes first.
  std::vector<Drop> TakeRunnable(const Circumstances& now);
  void Remove(std::vector<Drop> drops);
  // Returns when all is durable that was written before this drop was scheduled.
  absl::Status FlushFor(const Database& database, const Drop& drop, uint64_t freed_bytes);
  absl::Status DropWhole(Database& database, const Drop& drop);
  // Deletes the files that lie within the range, and then the keys that are left.
  static absl::Status DropRange(Database& database, Family family, const RawRange& range, rocksdb::WriteBatch* rest);
  absl::Status DropParts(Database& database, const std::vector<Drop>& parts);
  bool Interrupted() const;
  // Both return false if the removal of parts of this copy should end. `bytes`: as in Store::PaceRemovals.
  bool Pause(CopyId copy, std::chrono::milliseconds time);
  bool Worked(CopyId copy, int64_t bytes);

  std::shared_ptr<CopyReferenceTable> references_;
  std::function<std::shared_ptr<Database>()> database_;
  const Pace pace_;

  std::atomic<bool> ends_pace_{false};
  std::mutex pace_mutex_;  // held during a call of the next one
  Store::RemovalPace governed_;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Drop> waiting_;
  std::set<CopyId> more_expected_;
  MonotonicTime yields_until_{};  // EndOfPatience of the running pass
  bool busy_ = false;
  bool forget_ = false;
  bool stop_ = false;
  uint64_t scheduled_ = 0;  // number of the last drop
  // Used only by the thread:
  RareFlush flush_;
  uint64_t flushed_for_ = 0;  // the drops up to this number
  std::thread thread_;
};

}  // namespace terrane::storage
