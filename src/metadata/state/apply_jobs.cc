// The commands that begin, steer and end the move of a shard. metadata/jobs/shard_move_steps.h decides about its single moves.
#include "metadata/state/jobs.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

constexpr int kKeptEndedJobs = 100;

std::string_view StageOfJobInWords(const v1::Job& job) {
  switch (job.stage()) {
    case v1::Job::MOVING:
      return "is still moving chunks";
    case v1::Job::REVERSIBLE:
      return "has moved all its chunks";
    case v1::Job::ROLLING_BACK:
      return "is being rolled back";
    case v1::Job::ROLLED_BACK:
      return "was rolled back";
    case v1::Job::FAILED:
      return "has failed";
    default:
      return "has closed its window";
  }
}

}  // namespace

class Transition::Jobs {
 public:
  explicit Jobs(Transition* transition)
      : transition_(*transition), state_(transition->state_), now_ms_(transition->now_ms_) {}

  absl::Status Start(const v1::Job& wanted) {
    TERRANE_ASSIGN_OR_RETURN(v1::Shard* const source, transition_.LiveShard(wanted.source()));
    if (source->drain().automatic())
      return Refuse("the node planner drains shard ", wanted.source(), " (terrane node plan)");
    for (const std::string& name : wanted.targets()) {
      TERRANE_ASSIGN_OR_RETURN(const v1::Shard* const target, transition_.LiveShard(name));
      if (target->has_drain())
        return Refuse("shard ", name, " drains, so it gets no chunks (terrane shard drain ", name, " --cancel)");
    }
    for (const auto& [id, other] : state_.jobs_) {
      if (HasEnded(other) ||
          (other.source() != wanted.source() && !std::ranges::contains(other.targets(), wanted.source())))
        continue;
      return Refuse("shard ", wanted.source(), " takes part in job ", id, ", which has not ended (terrane job show ",
                    id, ")");
    }
    transition_.Change();
    const uint64_t id = state_.next_migration_id_++;
    v1::Job& job = state_.jobs_[id] = wanted;
    job.set_id(id);
    job.set_created_ms(now_ms_);
    Enter(&job, v1::Job::MOVING);
    transition_.out_.result.set_job(id);
    if (!EmptiesSource(job)) return absl::OkStatus();
    v1::Drain& drain = *source->mutable_drain() = v1::Drain();
    drain.set_began_ms(now_ms_);
    drain.set_bytes(job.bytes());
    drain.set_job(id);
    transition_.AbortMovesTo(job.source());
    return absl::OkStatus();
  }

  absl::Status Steer(const v1::JobChange::Steer& steer) {
    TERRANE_ASSIGN_OR_RETURN(v1::Job* const job, Find(steer.id()));
    const v1::Job::Stage stage = job->stage();
    const auto refuse = [&](std::string_view what) {
      return Refuse("job ", job->id(), " ", StageOfJobInWords(*job), ", so ", what);
    };
    switch (steer.wish()) {
      case v1::PAUSE_JOB:
      case v1::RESUME_JOB:
        if (stage != v1::Job::MOVING && stage != v1::Job::ROLLING_BACK)
          return refuse("it has no work to pause or resume");
        return SetPaused(job, steer.wish() == v1::PAUSE_JOB, steer.reason());
      case v1::ROLL_BACK_JOB:
      case v1::CANCEL_JOB:
        if (stage == v1::Job::ROLLING_BACK || stage == v1::Job::ROLLED_BACK) return absl::OkStatus();
        if (stage > v1::Job::REVERSIBLE)
          return refuse("it cannot be rolled back. Move the chunks back with terrane shard move");
        return RollBack(job);
      case v1::FINISH_JOB:
        if (stage == v1::Job::FINISHING || stage == v1::Job::DONE) return absl::OkStatus();
        if (stage != v1::Job::REVERSIBLE) return refuse("it cannot be finished");
        Enter(job, v1::Job::FINISHING);
        CloseWindowsAt(job, now_ms_);
        return absl::OkStatus();
      default:
        return InvalidArgument("wish: expected PAUSE_JOB, RESUME_JOB, ROLL_BACK_JOB, FINISH_JOB or CANCEL_JOB");
    }
  }

  absl::Status Advance(const v1::JobChange::Advance& advance) {
    TERRANE_ASSIGN_OR_RETURN(v1::Job* const job, Find(advance.id()));
    if (job->stage() != advance.from() || HasEnded(*job))
      return Aborted("job ", job->id(), " ", StageOfJobInWords(*job));
    Enter(job, advance.to());
    job->set_reason(advance.reason());
    if (advance.to() == v1::Job::REVERSIBLE) CloseWindowsAt(job, now_ms_ + job->reversible_ms());
    if (HasEnded(*job)) End(job);
    return absl::OkStatus();
  }

  absl::Status PauseDrain(const v1::JobChange::PauseDrain& pause) {
    TERRANE_ASSIGN_OR_RETURN(v1::Shard* const shard, transition_.LiveShard(pause.shard()));
    if (!shard->has_drain() || shard->drain().job() != 0) return Refuse("shard ", pause.shard(), " does not drain");
    transition_.Change();
    shard->mutable_drain()->set_paused(pause.paused());
    return PauseMoves(pause.paused(), [&](const v1::Migration& move) {
      return move.source() == pause.shard() && !move.cause().empty();
    });
  }

  absl::Status PauseBuilds(const v1::JobChange::PauseBuilds& pause) {
    const auto entry = state_.collections_.find(pause.collection_id());
    if (entry == state_.collections_.end() ||
        !std::ranges::contains(entry->second.record.indexes(), v1::Index::BUILDING, &v1::Index::state))
      return Refuse("no index of that collection is being built");
    transition_.Change();
    entry->second.record.set_paused_builds(pause.paused());
    transition_.out_.collections.push_back(pause.collection_id());
    return absl::OkStatus();
  }

 private:
  template <typename... Parts>
  absl::Status Refuse(const Parts&... parts) {
    return transition_.Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, StrCat(parts...));
  }

  absl::StatusOr<v1::Job*> Find(uint64_t id) {
    const auto job = state_.jobs_.find(id);
    if (job == state_.jobs_.end()) return NotFound("no move of a shard has the id ", id, " (terrane job list --all)");
    return &job->second;
  }

  void Enter(v1::Job* job, v1::Job::Stage stage) {
    transition_.Change();
    job->set_stage(stage);
    job->set_stage_since_ms(now_ms_);
    job->set_first_unjudged_move(state_.next_migration_id_);
    job->clear_paused_since_ms();
    job->clear_reason();
  }

  absl::Status PauseMoves(bool paused, const std::function<bool(const v1::Migration&)>& concerns) {
    for (auto& [id, move] : state_.migrations_) {
      if (!concerns(move) || move.reverses() != 0 || move.abort_requested()) continue;
      TERRANE_RETURN_IF_ERROR(transition_.SetPaused(&move, paused));
      for (v1::Migration* const other : transition_.MovesOfBatch(move))
        TERRANE_RETURN_IF_ERROR(transition_.SetPaused(other, paused));
    }
    return absl::OkStatus();
  }

  absl::Status SetPaused(v1::Job* job, bool paused, const std::string& reason) {
    if (IsPaused(*job) == paused) return absl::OkStatus();
    transition_.Change();
    if (!paused) {
      job->set_stage_since_ms(job->stage_since_ms() + now_ms_ - job->paused_since_ms());
      job->set_first_unjudged_move(state_.next_migration_id_);
    }
    job->set_paused_since_ms(paused ? now_ms_ : 0);
    job->set_reason(reason);
    return PauseMoves(paused, [job](const v1::Migration& move) { return move.job() == job->id(); });
  }

  absl::Status RollBack(v1::Job* job) {
    Enter(job, v1::Job::ROLLING_BACK);
    CloseWindowsAt(job, now_ms_ + kLongestWindow.count());
    for (auto& [id, move] : state_.migrations_) {
      if (move.job() == job->id() && move.reverses() == 0 && migration::BeforeCommit(migration::StageOf(move)))
        transition_.Abort(&move, StrCat("job ", job->id(), " is rolled back"));
    }
    return absl::OkStatus();
  }

  // The coordinator closes each one then. It waits while the new owner is silent, because the old copy may be the only one.
  void CloseWindowsAt(v1::Job* job, int64_t wall_ms) {
    job->set_reversible_until_ms(wall_ms);
    for (auto& [id, move] : state_.migrations_) {
      if (move.job() != job->id() || move.reversible_until_ms() == 0 || migration::IsEnded(migration::StageOf(move)))
        continue;
      move.set_reversible_until_ms(wall_ms);
      transition_.Tell(move);
    }
  }

  // A source that was emptied for good stays so.
  void End(v1::Job* job) {
    job->clear_plan();
    const auto source = state_.shards_.find(job->source());
    if (source != state_.shards_.end() && source->second.drain().job() == job->id()) {
      source->second.mutable_drain()->clear_job();
      if (job->stage() != v1::Job::DONE) source->second.clear_drain();
    }
    const auto has_ended = [](const auto& entry) { return HasEnded(entry.second); };
    if (std::ranges::count_if(state_.jobs_, has_ended) > kKeptEndedJobs)
      state_.jobs_.erase(std::ranges::find_if(state_.jobs_, has_ended));
  }

  Transition& transition_;
  State& state_;
  const int64_t now_ms_;
};

absl::Status Transition::Apply(const v1::JobChange& change) {
  switch (change.change_case()) {
    case v1::JobChange::kStart:
      return Jobs(this).Start(change.start());
    case v1::JobChange::kSteer:
      return Jobs(this).Steer(change.steer());
    case v1::JobChange::kAdvance:
      return Jobs(this).Advance(change.advance());
    case v1::JobChange::kPauseDrain:
      return Jobs(this).PauseDrain(change.pause_drain());
    case v1::JobChange::kPauseBuilds:
      return Jobs(this).PauseBuilds(change.pause_builds());
    case v1::JobChange::CHANGE_NOT_SET:
      break;
  }
  return Refuse(absl::StatusCode::kUnimplemented, v1::ErrorDetail::NOT_SUPPORTED,
                "a command that this version does not know");
}

absl::Status Transition::CheckJobWants(const v1::MetadataCommand::StartMigration& move) {
  const auto job = state_.jobs_.find(move.job());
  if (job != state_.jobs_.end() && !IsPaused(job->second) &&
      job->second.stage() == (move.target() == job->second.source() ? v1::Job::ROLLING_BACK : v1::Job::MOVING))
    return absl::OkStatus();
  return Aborted("job ", move.job(), " no longer wants this move");
}

}  // namespace terrane::metadata
