#include "migration/coordinator_loop.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/strings.h"
#include "common/runtime/logging.h"
#include "migration/batches.h"
#include "migration/coordinator.h"

namespace terrane::migration {
namespace {

constexpr std::chrono::milliseconds kProposePause(50);

}  // namespace

void CoordinatorLoop::Post(std::function<void(CoordinatorLoop&)> fn) {
  host_->Post([self = weak_from_this(), fn = std::move(fn)] {
    if (auto loop = self.lock()) fn(*loop);
  });
}

void CoordinatorLoop::StartLeading(Term term) {
  term_ = term;
  leading_ = true;
  Reload();
  // Load all records before looking at the first: whether a move may begin depends on the others.
  for (v1::Migration& record : metadata_->ActiveMigrations()) {
    queue_.Note(record, /*proposing=*/false);
    tasks_[record.id()].record = std::move(record);
  }
  LookAtAll();
}

void CoordinatorLoop::StopLeading() {
  leading_ = false;
  for (auto& [id, task] : tasks_) {
    if (task.timer) host_->Cancel(*task.timer);
  }
  tasks_.clear();
  queue_ = {};
  std::lock_guard lock(progress_mutex_);
  progress_.clear();
}

void CoordinatorLoop::RecordsChanged(const std::vector<uint64_t>& ids) {
  if (!leading_) return;
  for (uint64_t id : ids) Look(id);
}

void CoordinatorLoop::SettingsChanged() {
  if (!leading_) return;
  Reload();
  LookAtAll();
}

std::optional<v1::MigrationProgress> CoordinatorLoop::Progress(const v1::Migration& record) const {
  std::lock_guard lock(progress_mutex_);
  auto found = progress_.find(record.id());
  if (found == progress_.end()) return std::nullopt;
  v1::MigrationProgress progress = found->second.progress;
  if (found->second.phase != Phase::Of(record)) {
    progress.clear_pace();
    progress.clear_seconds_left();
  } else if (const uint64_t first = BatchOf(record); first != 0) {
    std::vector<MoveWork> batch;
    const auto begin = progress_.lower_bound(first);
    for (auto move = begin; move != progress_.end() && move->first < first + record.fold_moves(); ++move)
      batch.push_back(move->second.work);
    progress.set_seconds_left(
        SecondsLeft(batch, static_cast<size_t>(std::distance(begin, found)), TurnsOfBatch(record)));
  }
  return progress;
}

std::optional<MonotonicTime> CoordinatorLoop::LastProgress(MigrationId id) const {
  std::lock_guard lock(progress_mutex_);
  auto found = progress_.find(id.value());
  return found == progress_.end() ? std::nullopt : found->second.last_progress;
}

void CoordinatorLoop::Reload() {
  pause_at_ = metadata_->Setting(std::string(kPauseAtSetting));
  limits_ = ReadLimits([this](const std::string& name) { return metadata_->Setting(name); });
}

void CoordinatorLoop::LookAtAll() {
  std::vector<uint64_t> ids;
  for (const auto& [id, task] : tasks_) ids.push_back(id);
  for (uint64_t id : ids) Look(id);
}

void CoordinatorLoop::Look(uint64_t id) {
  auto record = metadata_->FindMigration(MigrationId(id));
  if (!record || IsEnded(StageOf(*record))) return Forget(id, record);
  MoveTask& task = tasks_[id];
  // A move that is still `planned` counts too: it may have taken another move's turn and then been aborted.
  const bool was_undecided = task.generation != 0 && BeforeCommit(StageOf(task.record));
  const bool leaves_its_place = record->batch() != 0 && HasCopied(*record) && !HasCopied(task.record);
  const bool is_newly_paused = record->paused() && !task.record.paused();
  if (task.Update(*record, ++generations_, clock_->Now())) {
    LogInfo("coordinator", "the move entered a stage",
            {{"migration", id},
             {"stage", NameOf(StageOf(*record))},
             {"attempt", record->attempt()},
             {"paused", record->paused()},
             {"source", record->source()},
             {"target", record->target()},
             {"reason", record->reason()}});
  }
  queue_.Note(task.record, task.seen.proposing);
  Observe(&task);
  // A move that waits for its batch must not keep a place free for itself.
  if (task.seen.context.waits_in_batch) queue_.Remove(task.record);
  Plan plan = NextStep(task.record, task.seen);
  task.waiting = plan.waiting;
  Perform(id, &task, std::move(plan));
  {
    std::lock_guard lock(progress_mutex_);
    progress_[id] = {task.Progress(), task.last_progress, Phase::Of(task.record), task.Work()};
  }
  if (is_newly_paused || leaves_its_place || (was_undecided && !BeforeCommit(StageOf(task.record)))) AdmitMore();
}

void CoordinatorLoop::Forget(uint64_t id, const std::optional<v1::Migration>& record) {
  auto found = tasks_.find(id);
  if (found == tasks_.end()) return;
  LogInfo("coordinator", "the move has ended",
          {{"migration", id},
           {"stage", record ? NameOf(StageOf(*record)) : "forgotten"},
           {"reason", record ? record->reason() : std::string()},
           {"write_pause_ms", record ? record->figures().write_pause_ms() : 0.0},
           {"pauses_are_bounds", record && record->figures().pauses_are_bounds()}});
  if (found->second.timer) host_->Cancel(*found->second.timer);
  queue_.Remove(found->second.record);
  tasks_.erase(found);
  {
    std::lock_guard lock(progress_mutex_);
    progress_.erase(id);
  }
  AdmitMore();
}

void CoordinatorLoop::AdmitMore() {
  std::set<uint64_t> due = queue_.FirstOfEachLine();
  while (!due.empty()) {
    const uint64_t id = due.extract(due.begin()).value();
    Look(id);
    const auto task = tasks_.find(id);
    if (task == tasks_.end() || !task->second.seen.admitted) continue;
    if (const uint64_t next = queue_.NextInLine(task->second.record); next != 0) due.insert(next);
  }
}

void CoordinatorLoop::Observe(MoveTask* task) {
  Observations& seen = task->seen;
  seen.now = clock_->Now();
  seen.wall = clock_->Wall();
  seen.pause_at = pause_at_;
  seen.metadata_commit = last_commit_;
  seen.metadata_commit_at = last_commit_at_;
  if (auto context = metadata_->ContextOf(task->record); context.ok()) seen.context = *std::move(context);
  const Stage stage = StageOf(task->record);
  // A way back copies nothing.
  seen.admission =
      stage == Stage::kPlanned && task->record.reverses() == 0 ? queue_.WhyWaits(limits_, task->record) : "";
  seen.admitted = seen.admission.empty();
  seen.give_up = limits_.give_up;
  const bool shares = stage == Stage::kCopying && limits_.shard_mb_per_s + limits_.cluster_mb_per_s > 0;
  seen.pace = PaceOf(limits_, task->record, shares ? queue_.Copying() : MoveCounts());
}

void CoordinatorLoop::Perform(uint64_t id, MoveTask* task, Plan plan) {
  const MonotonicTime now = task->seen.now;
  for (Step& step : plan.sends) {
    task->Sent(step.kind, now);
    shards_->Send(step.shard, step.request, step.timeout,
                  [self = weak_from_this(), id, kind = step.kind, now,
                   generation = task->generation](absl::StatusOr<StepAnswer> answer) {
                    auto loop = self.lock();
                    if (!loop) return;
                    loop->Post([=, answer = std::move(answer)](CoordinatorLoop& loop) {
                      loop.OnAnswer(id, generation, kind, now, answer);
                    });
                  });
  }
  if (plan.command) {
    task->seen.proposing = true;
    queue_.Note(task->record, /*proposing=*/true);
    metadata_->Propose(term_, *std::move(plan.command),
                       [self = weak_from_this(), id, now, generation = task->generation,
                        term = term_](absl::StatusOr<v1::CommandResult> result) {
                         auto loop = self.lock();
                         if (!loop) return;
                         loop->Post([=, result = std::move(result)](CoordinatorLoop& loop) {
                           loop.OnProposed(id, generation, term, now, result);
                         });
                       });
  }
  if (task->timer) {
    host_->Cancel(*task->timer);
    task->timer.reset();
  }
  if (plan.wake_at) {
    task->timer = host_->After(*plan.wake_at - now, [self = weak_from_this(), id] {
      if (auto loop = self.lock()) {
        loop->Post([id](CoordinatorLoop& loop) {
          if (loop.tasks_.contains(id)) loop.Look(id);
        });
      }
    });
  }
}

void CoordinatorLoop::OnAnswer(uint64_t id, uint64_t generation, StepKind kind, MonotonicTime sent,
                               absl::StatusOr<StepAnswer> answer) {
  auto found = tasks_.find(id);
  if (found == tasks_.end() || found->second.generation != generation) return;
  if (!answer.ok()) {
    LogDebug("coordinator", "a step failed; it will be sent again",
             {{"migration", id}, {"step", NameOf(kind)}, {"status", answer.status()}});
  }
  found->second.Answered(kind, sent, clock_->Now(), std::move(answer));
  Look(id);
}

void CoordinatorLoop::OnProposed(uint64_t id, uint64_t generation, Term term, MonotonicTime proposed,
                                 const absl::StatusOr<v1::CommandResult>& result) {
  if (!leading_ || term != term_) return;
  const MonotonicTime now = clock_->Now();
  if (result.ok()) {
    last_commit_ = Milliseconds(now - proposed);
    last_commit_at_ = now;
  }
  auto found = tasks_.find(id);
  if (found == tasks_.end()) return;
  if (found->second.generation == generation) {
    Observations& seen = found->second.seen;
    seen.proposing = false;
    seen.propose_error =
        result.ok() ? absl::Status(static_cast<absl::StatusCode>(result->code()), result->message()) : result.status();
    if (!seen.propose_error.ok()) {
      LogInfo("coordinator", "the metadata service refused a command",
              {{"migration", id}, {"status", seen.propose_error}});
      seen.propose_not_before = now + kProposePause;
    }
  }
  Look(id);
}

}  // namespace terrane::migration
