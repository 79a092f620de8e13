// Runs all imports of a shard: the steps Import, Verify and Complete of its moves. Works only on the leader. All
// progress is in the shard's log, so this object can be destroyed at any time.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "migration/transfer/import_controller.h"
#include "migration/transfer/import_driver.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_source.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Drivers of moves that have ended are removed during the next call.
class ImportManager final : public ImportController {
 public:
  struct Options {
    ImportHost host;
    std::function<std::unique_ptr<ImportSource>(std::vector<std::string> endpoints)> make_source;
    // Returns OK if this replica leads and may propose, otherwise NOT_LEADER.
    std::function<absl::Status()> serving;
    ImportDriver::Options driver;
  };
  explicit ImportManager(Options options);
  // Stops.
  ~ImportManager() override;

  // Start the work if it is not running, and return its progress without waiting for the source. Failures that are
  // tried again are reported in the answer's `error`. Errors: NOT_LEADER; STALE_ATTEMPT, the attempt has ended;
  // kNotFound, the copy was never prepared here.
  absl::StatusOr<terrane::v1::ImportStatus> Import(const terrane::v1::ImportStep& step) override;
  absl::StatusOr<terrane::v1::VerifyStatus> Verify(const terrane::v1::VerifyStep& step) override;

  // Returns K's position and the digest of both sides. DATA_LOSS with DIGEST_MISMATCH: they differ.
  absl::StatusOr<EntryResult> Complete(const terrane::v1::CompleteStep& step, MonotonicTime deadline) override;
  void AttemptEnded(const MoveRef& move, CopyId copy) override;

  // This replica no longer leads. Tells all drivers to end and does not wait, because the apply thread calls it.
  void LeaderStopped();
  // Ends all drivers and waits for them.
  void Stop() override;

 private:
  // The driver of a copy; creates one if there is none.
  absl::StatusOr<std::shared_ptr<ImportDriver>> Driver(const terrane::v1::MoveRef& move, CopyId copy,
                                                       std::vector<std::string> endpoints,
                                                       const terrane::v1::ImportStep* step = nullptr);
  // The shard's record of a copy that this move imports or has imported.
  absl::StatusOr<OwnedChunk> Record(const MoveRef& move, CopyId copy) const;
  // Removes and returns drivers that have ended. Destroy them after releasing the lock, which the apply thread needs in
  // LeaderStopped.
  std::vector<std::shared_ptr<ImportDriver>> Reap();

  const Options options_;
  const std::shared_ptr<std::atomic<int>> completing_ = std::make_shared<std::atomic<int>>(0);
  std::mutex mutex_;
  std::map<std::pair<CopyId, MigrationId>, std::shared_ptr<ImportDriver>> drivers_;
  std::vector<std::shared_ptr<ImportDriver>> ending_;
  bool stopped_ = false;
};

}  // namespace terrane::shard
