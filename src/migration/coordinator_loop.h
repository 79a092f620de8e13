// The coordinator without its thread: it watches the moves and carries out what NextStep decides. Used by src/migration
// and the simulator.
//
// Not thread-safe: the host calls everything on one thread or event loop. The loop reads the time from `clock` and
// reaches shards and metadata only through its gateways. Their answers arrive through the host.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/runtime/timer.h"
#include "migration/coordinator.h"
#include "migration/metadata_gateway.h"
#include "migration/move_queue.h"
#include "migration/move_task.h"
#include "migration/shard_gateway.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::migration {

// Runs functions on the loop's thread, never during the call that passes them.
class LoopHost {
 public:
  virtual ~LoopHost() = default;
  // From any thread. Does nothing if the host is stopping.
  virtual void Post(std::function<void()> fn) = 0;
  virtual Timer::Id After(std::chrono::nanoseconds delay, std::function<void()> fn) = 0;
  virtual void Cancel(Timer::Id id) = 0;
};

// Always owned by a shared_ptr, so that it lives as long as a callback may use it. coordinator.h explains the
// functions.
class CoordinatorLoop : public std::enable_shared_from_this<CoordinatorLoop> {
 public:
  // Clock and gateways must outlive this object.
  CoordinatorLoop(Clock* clock, MetadataGateway* metadata, ShardGateway* shards, std::shared_ptr<LoopHost> host)
      : clock_(clock), metadata_(metadata), shards_(shards), host_(std::move(host)) {}

  // On the loop's thread:
  void StartLeading(Term term);
  void StopLeading();
  void RecordsChanged(const std::vector<uint64_t>& ids);
  void SettingsChanged();

  // From any thread:
  std::optional<v1::MigrationProgress> Progress(const v1::Migration& record) const;
  std::optional<MonotonicTime> LastProgress(MigrationId id) const;

  // Runs `fn` on the loop's thread, unless the loop is gone by then. From any thread.
  void Post(std::function<void(CoordinatorLoop&)> fn);

 private:
  void Reload();
  void LookAtAll();
  // Reads the committed record of a move and does what is due.
  void Look(uint64_t id);
  void Forget(uint64_t id, const std::optional<v1::Migration>& record);
  void AdmitMore();
  void Observe(MoveTask* task);
  void Perform(uint64_t id, MoveTask* task, Plan plan);
  void OnAnswer(uint64_t id, uint64_t generation, StepKind kind, MonotonicTime sent, absl::StatusOr<StepAnswer> answer);
  void OnProposed(uint64_t id, uint64_t generation, Term term, MonotonicTime proposed,
                  const absl::StatusOr<v1::CommandResult>& result);

  Clock* const clock_;
  MetadataGateway* const metadata_;
  ShardGateway* const shards_;
  const std::shared_ptr<LoopHost> host_;

  // Used only on the loop's thread:
  bool leading_ = false;
  Term term_;
  uint64_t generations_ = 0;
  std::map<uint64_t, MoveTask> tasks_;
  MoveQueue queue_;
  std::optional<Milliseconds> last_commit_;
  MonotonicTime last_commit_at_{0};
  std::string pause_at_;
  Limits limits_;

  mutable std::mutex progress_mutex_;
  struct Published {
    v1::MigrationProgress progress;
    std::optional<MonotonicTime> last_progress;
    Phase phase;
    MoveWork work;
  };
  std::map<uint64_t, Published> progress_;
};

}  // namespace terrane::migration
