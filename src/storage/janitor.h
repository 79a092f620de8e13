// Internal: removes copies, and parts of copies, that no reader may use any more, on a thread of its own.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "absl/status/status.h"
#include "common/ids.h"
#include "common/key_range.h"
#include "storage/copy_references.h"
#include "storage/database.h"
#include "storage/rare_flush.h"

namespace terrane::storage {

class Janitor {
 public:
  struct Pace {
    size_t batch_keys;
    std::chrono::milliseconds pause;
  };
  // `database` returns the current database.
  Janitor(std::shared_ptr<CopyReferenceTable> references, std::function<std::shared_ptr<Database>()> database,
          Pace pace);
  ~Janitor();

  void Schedule(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done);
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
  };

  void Run();
  std::optional<Drop> TakeRunnable();
  // Returns when all is durable that was written before this drop was scheduled.
  absl::Status FlushFor(const Database& database, const Drop& drop);
  absl::Status DropWhole(Database& database, const Drop& drop);
  absl::Status DropPart(Database& database, CopyId copy, const KeyRange& range);
  bool Interrupted() const;
  // Returns false if the work should end.
  bool Pause();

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
