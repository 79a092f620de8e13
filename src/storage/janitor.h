// Internal: removes copies, and parts of copies, that no reader may use any more, on a thread of its own.
//
// The index entries of a part lie all over its copy's indexes, so its removal reads them all. A small part of a large copy
// therefore waits for a while, and shares that pass with the parts that follow. If the last part follows, no pass is needed.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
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
    std::function<bool()> is_short_of_space;  // then no part waits
  };
  // `database` returns the current database.
  Janitor(std::shared_ptr<CopyReferenceTable> references, std::function<std::shared_ptr<Database>()> database,
          Pace pace);
  ~Janitor();

  // `keeps_retries`: only for a whole copy.
  void Schedule(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done,
                bool keeps_retries = false);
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
    std::optional<MonotonicTime> patience =
        std::nullopt;  // how long it waits for the next part; nullopt: not known yet
  };

  void Run();
  // These three require mutex_. The first may release it for a while, and returns true if it has.
  bool MeasureParts(std::unique_lock<std::mutex>* lock);
  bool IsDue(const Drop& drop, bool is_short_of_space) const;
  // All drops of one copy; a drop of the whole copy comes first.
  std::vector<Drop> TakeRunnable(bool is_short_of_space);
  void Remove(std::vector<Drop> drops);
  // Returns when all is durable that was written before this drop was scheduled.
  absl::Status FlushFor(const Database& database, const Drop& drop);
  absl::Status DropWhole(Database& database, const Drop& drop);
  absl::Status DropParts(Database& database, CopyId copy, std::vector<KeyRange> ranges);
  bool Interrupted() const;
  // Returns false if the removal of parts of this copy should end.
  bool Pause(CopyId copy);

  std::shared_ptr<CopyReferenceTable> references_;
  std::function<std::shared_ptr<Database>()> database_;
  const Pace pace_;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Drop> waiting_;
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
