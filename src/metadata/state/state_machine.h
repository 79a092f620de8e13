// The metadata state as a replicated state machine: applies committed commands, informs subscribers and stores
// snapshots.
#pragma once

#include <atomic>
#include <condition_variable>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <shared_mutex>

#include "common/base/clock.h"
#include "common/limits/feature_level.h"
#include "metadata/state/recent_commands.h"
#include "metadata/state/snapshot_file.h"
#include "metadata/state/state.h"
#include "metadata/state/watch_hub.h"
#include "raft/replication/state_machine.h"

namespace terrane::metadata {

// Called on the apply thread, so it must not block. Set it before the log is opened.
class StateListener {
 public:
  virtual ~StateListener() = default;
  // Commands were applied, in this order.
  virtual void OnApplied(const std::vector<Applied>& applied) = 0;
  virtual void OnLeaderStart(Term term) = 0;
  virtual void OnLeaderStop(Term term) = 0;
};

// Reading is thread-safe. The functions of replication::StateMachine are for the apply thread.
class MetadataStateMachine : public replication::StateMachine {
 public:
  // Reads the snapshot in `directory`, which is created if missing. kDataLoss: the snapshot is damaged, or its state
  // violates an invariant. kFailedPrecondition: a newer version has written it. `feature_level` is that of this program;
  // other values are for tests.
  static absl::StatusOr<std::unique_ptr<MetadataStateMachine>> Open(std::filesystem::path directory,
                                                                    uint32_t feature_level = kFeatureLevel);

  void SetListener(StateListener* listener) { listener_ = listener; }

  // ---- reading what this node has applied: committed, but perhaps not the newest; on any thread ----
  // Calls fn(const State&) under a lock, so it must be short.
  template <typename Fn>
  auto Read(Fn fn) const {
    std::shared_lock lock(mutex_);
    return fn(state_);
  }
  // Waits until fn(const State&) returns true. Returns false at `deadline`, or if Interrupt was called.
  bool WaitUntil(MonotonicTime deadline, const std::function<bool(const State&)>& fn) const;
  // Ends all running and later calls of WaitUntil, and the waits for recent commands.
  void Interrupt();
  RecentCommands& recent_commands() { return recent_commands_; }

  // Subscribes to changes of routes after revision `from` (WatchHub::Subscribe), and to changes of the shards' leaders.
  std::unique_ptr<WatchHub::Subscription> Subscribe(Revision from, std::function<void()> wake);
  // Sends a change that belongs to no revision, such as a new leader, to the current subscribers. The decorator
  // completes it.
  void PublishVolatile(v1::WatchEvent event);
  // Sets the function that adds to each event what is not in the log: the shards' leaders. Set it before the log is
  // opened.
  void SetDecorator(std::function<void(v1::WatchEvent*)> decorate) { decorate_ = std::move(decorate); }
  v1::WatchEvent Routes() const;

  // ---- replication::StateMachine ----
  Position AppliedPosition() override { return applied_; }
  absl::Status Apply(std::span<const replication::CommittedEntry> batch,
                     std::span<replication::ApplyResult> results) override;
  absl::StatusOr<Position> MakeDurable() override;
  absl::Status TakeCheckpoint(const std::filesystem::path& directory) override;
  absl::Status InstallCheckpoint(const std::filesystem::path& directory) override;
  uint32_t FeatureLevel() override;
  // Takes no lock.
  uint32_t epoch() const { return epoch_; }
  void OnLeaderStart(Term term) override;
  void OnLeaderStop(Term term) override;

 private:
  MetadataStateMachine(std::filesystem::path directory, uint32_t feature_level)
      : directory_(std::move(directory)), feature_level_(feature_level) {}
  absl::StatusOr<Snapshot> ReadSnapshot(const std::filesystem::path& directory) const;

  const std::filesystem::path directory_;
  const uint32_t feature_level_;
  StateListener* listener_ = nullptr;
  std::function<void(v1::WatchEvent*)> decorate_;
  WatchHub hub_;
  RecentCommands recent_commands_;
  mutable std::shared_mutex mutex_;
  mutable std::condition_variable_any changed_;
  State state_;               // guarded by mutex_; only the apply thread changes it
  bool interrupted_ = false;  // guarded by mutex_
  Position applied_;          // used only on the apply thread
  std::atomic<uint32_t> epoch_ = 0;
};

}  // namespace terrane::metadata
