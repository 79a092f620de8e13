#include "metadata/jobs/job_loop.h"

#include "common/limits/request_settings.h"
#include "common/runtime/logging.h"
#include "metadata/jobs/shard_move_steps.h"
#include "metadata/node.h"
#include "metadata/placement/chunk_frontend.h"
#include "metadata/state/jobs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kBetweenBusyJobRounds(50);
constexpr std::chrono::milliseconds kBetweenIdleJobRounds(1000);
constexpr int kPauseForEachJobPlan = 10;  // times as long as it took
constexpr std::chrono::seconds kTimeForAJobStep(5);

}  // namespace

void JobLoop::Start() {
  loop_.Start([this] {
    for (bool is_busy = false; loop_.Pause(is_busy ? kBetweenBusyJobRounds : kBetweenIdleJobRounds);) is_busy = Round();
  });
}

bool JobLoop::Round() {
  if (!node_.CheckLeader().ok()) return false;
  const MonotonicTime began = node_.clock()->Now();
  bool is_busy = false;
  std::vector<v1::MetadataCommand> commands;
  node_.Read([&](const State& state) {
    // An operator may be copying the disks, which must fit together.
    if (!state.Setting(kWriteLocksSetting).empty()) return;
    for (const auto& [id, job] : state.jobs()) {
      is_busy = is_busy || (!HasEnded(job) && !IsPaused(job) && job.stage() != v1::Job::REVERSIBLE);
      if (!HasEnded(job)) commands.append_range(NextSteps(state, job, node_.clock()->Wall()).commands);
    }
  });
  const std::chrono::nanoseconds took = node_.clock()->Now() - began;
  for (v1::MetadataCommand& command : commands) {
    if (loop_.stopping() || !node_.CheckLeader().ok()) return false;
    std::vector<v1::Chunk> moved(command.has_start_migration() ? 1 : 0);
    for (v1::Chunk& chunk : moved) {
      chunk.set_collection_id(command.start_migration().collection_id());
      *chunk.mutable_range() = command.start_migration().range();
    }
    const v1::JobChange change = command.change_job();
    const absl::Status status =
        chunks_.CommitFor(moved, std::move(command), node_.clock()->Now() + kTimeForAJobStep).status();
    if (status.ok() && change.has_advance()) {
      LogInfo("jobs", "has entered a stage",
              {{"job", change.advance().id()}, {"stage", v1::Job::Stage_Name(change.advance().to())}});
    }
    // Each refusal is an entry of the log too.
    if (!status.ok()) is_busy = false;
  }
  loop_.Sleep(kPauseForEachJobPlan * took);
  return is_busy;
}

}  // namespace terrane::metadata
