// Builds the indexes of the copies on this shard, as their leader: does the steps of index_steps.h under the governor,
// and logs them. The copies take turns.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/runtime/executor.h"
#include "common/runtime/periodic.h"
#include "shard/core.h"
#include "shard/jobs/build_estimate.h"
#include "shard/jobs/duplicate_searches.h"
#include "shard/jobs/index_steps.h"
#include "shard/transaction/lock_table.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Works on a thread of its own.
class IndexBuilder {
 public:
  // Returns when a majority of the voters has the files.
  using Hold = std::function<absl::Status(CopyId, std::span<const storage::SegmentFile>,
                                          const std::function<bool()>& cancelled)>;

  // Without `hold`, the shard has one replica.
  explicit IndexBuilder(const Core* core, IndexStepOptions options = {}, Hold hold = nullptr);
  ~IndexBuilder();
  void Stop();

  // Gives the copy these indexes, unless it knows them, and says how far they are and what the step's search has
  // found. Waits for a log entry.
  absl::StatusOr<terrane::v1::IndexesStatus> Set(const terrane::v1::SetIndexesStep& step);

 private:
  // What the thread and Set tell each other about a copy that is not settled.
  struct Report {
    std::optional<terrane::v1::MovePace> pace;
    double progress = 0;  // of the sort
    int64_t left_ms = 0;
    std::string waiting;
  };
  struct Build {
    Build(storage::Store* store, CopyId copy, const IndexStepOptions& options) : steps(store, copy, options) {}
    IndexSteps steps;
    MonotonicTime last_turn = Clock::System()->Now();
    BuildEstimate estimate;
    MonotonicTime not_before{0};
    // Of RunAside. The other copies work while it waits for the disk and the replicas.
    std::atomic<bool> is_busy{false};
    std::future<absl::Status> result;
  };

  // Whether one of the transactions is still open that had written to the copy when this schema first came.
  bool WaitsForWriters(const terrane::v1::SetIndexes& schema);
  void Run();
  // Returns false if the copy must wait.
  bool TakeTurn(CopyId copy);
  bool MakeRoomForASort();
  absl::Status Step(CopyId copy, const IndexesOfCopy& indexes, const terrane::v1::MovePace& pace, Build* build,
                    std::string* waiting);
  absl::StatusOr<std::optional<terrane::v1::ShardEntry>> NextEntry(CopyId copy, const IndexesOfCopy& indexes,
                                                                   const terrane::v1::MovePace& pace, IndexSteps* steps,
                                                                   std::string* waiting);
  // On a thread of its own, so that many small copies share their syncs.
  absl::Status FinishSmallSort(CopyId copy, IndexSteps* steps);
  // The build has no turn until the work is done.
  void RunAside(Build* build, std::function<absl::Status()> work);
  absl::Status Log(terrane::v1::ShardEntry entry, CopyId copy);
  terrane::v1::MovePace PaceFor(CopyId copy);
  // Waits as the governor says, which tells why in `waiting`. Returns whether the work may go on.
  bool Govern(size_t bytes, const terrane::v1::MovePace& pace, std::string* waiting);
  bool MustEnd() const;

  const Core& core_;
  Executor sorters_;  // helpers of the thread
  const IndexStepOptions options_;
  const Hold hold_;
  std::atomic<bool> stopping_{false};
  std::atomic<size_t> busy_builds_{0};
  // Guards no field. A build holds it for an entry that makes writes wait, and for the pause after it.
  Mutex long_entry_;
  std::map<CopyId, Build> builds_;  // used only by the thread, like the next one
  std::set<CopyId> sorting_;        // may have the memory of a sort
  Mutex mutex_;
  std::map<CopyId, Report> reports_ ABSL_GUARDED_BY(mutex_);
  // By copy and revision: since when it waits, and for which transactions.
  std::map<std::pair<CopyId, uint64_t>, std::pair<MonotonicTime, std::vector<LockHolder>>> awaited_writers_
      ABSL_GUARDED_BY(mutex_);
  DuplicateSearches searches_{&core_};
  std::unique_ptr<Periodic> loop_;
};

}  // namespace terrane::shard
