#include "migration/move_task.h"

#include <algorithm>

#include "common/limits/pace_limits.h"

namespace terrane::migration {
namespace {

// Where to store how long a step took; null if this kind of step is not measured.
Milliseconds* TimedShard(Observations* seen, StepKind kind) {
  switch (kind) {
    case StepKind::kPin:
    case StepKind::kFence:
    case StepKind::kEndAttemptSource:
      return &seen->source_step;
    case StepKind::kPrepare:
    case StepKind::kEndAttemptTarget:
      return &seen->target_step;
    case StepKind::kImport:
    case StepKind::kVerify:
    case StepKind::kSetIndexes:
    case StepKind::kFenceReads:
    case StepKind::kComplete:
    case StepKind::kPassTime:
    case StepKind::kOwn:
    case StepKind::kRelease:
    case StepKind::kDropTarget:
    case StepKind::kDropSource:
    case StepKind::kGiveUp:
      return nullptr;
  }
  return nullptr;
}

bool GoesToSource(StepKind kind) {
  return kind == StepKind::kPin || kind == StepKind::kFence || kind == StepKind::kFenceReads ||
         kind == StepKind::kRelease || kind == StepKind::kEndAttemptSource || kind == StepKind::kDropSource;
}

void NoteSilence(bool silent, MonotonicTime now, std::optional<MonotonicTime>* since) {
  if (!silent) return since->reset();
  if (!*since) *since = now;
}

// At the present pace.
double HashSecondsLeft(const v1::Migration& record, const Observations& seen, double bytes) {
  if (seen.mirror_began) {
    const auto left = *seen.mirror_began + std::chrono::milliseconds(record.mirror_ms()) - seen.now;
    return std::max(0.0, std::chrono::duration<double>(left).count());
  }
  if (!seen.verify || seen.verify->done() || seen.verify->bytes() == 0) return 0;
  const double lasted = std::chrono::duration<double>(seen.now - seen.stage_seen).count();
  return lasted * std::max(0.0, bytes / static_cast<double>(seen.verify->bytes()) - 1);
}

// The rate of one second is too restless for an estimate. The longer a copy has run, the more of the governor's ups and downs count.
double Smoothed(double before, const v1::ImportStatus& import, MonotonicTime passed) {
  const double copied_seconds = static_cast<double>(import.bytes()) / std::max(1e6 * import.mb_per_s(), 1.0);
  const std::chrono::duration<double> memory(std::clamp(copied_seconds / 4, 5.0, 30.0));
  const double present = 1e6 * (import.recent_mb_per_s() > 0 ? import.recent_mb_per_s() : import.mb_per_s());
  return before == 0 ? present : before + (present - before) * std::min(1.0, passed / memory);
}

}  // namespace

bool MoveTask::Update(const v1::Migration& now_committed, uint64_t next_generation, MonotonicTime now) {
  const bool first = generation == 0;
  const bool new_attempt = first || record.attempt() != now_committed.attempt();
  const bool pause_changed = record.paused() != now_committed.paused();
  const bool changed = first || Phase::Of(record) != Phase::Of(now_committed);
  if (changed && StageOf(now_committed) == Stage::kFencing) seen.began_switch = !first;
  record = now_committed;
  if (!changed) return false;
  generation = next_generation;
  seen.stage_seen = now;
  seen.steps = {};
  seen.verify.reset();
  seen.verify_restarts = 0;
  seen.indexes.reset();
  last_progress.reset();
  seen.proposing = false;
  seen.propose_not_before = MonotonicTime(0);
  seen.propose_error = absl::OkStatus();
  if (pause_changed) {
    // The time of a pause counts for none of these.
    seen.source_silent.reset();
    seen.target_silent.reset();
    seen.import_refused.reset();
    seen.mirror_began.reset();
  }
  if (new_attempt) {
    seen.fence_sent.reset();
    seen.read_fence_sent.reset();
    seen.fence_answered.reset();
    seen.switch_answered.reset();
  }
  if (StageOf(record) == Stage::kCommitted && !seen.commit_seen) seen.commit_seen = now;
  return true;
}

void MoveTask::Sent(StepKind kind, MonotonicTime now) {
  StepState& state = seen.step(kind);
  state.in_flight = true;
  ++state.tries;
  if (kind == StepKind::kFence && !seen.fence_sent) seen.fence_sent = now;
  if (kind == StepKind::kFenceReads && !seen.read_fence_sent) seen.read_fence_sent = now;
}

void MoveTask::Answered(StepKind kind, MonotonicTime sent, MonotonicTime now, absl::StatusOr<StepAnswer> answer) {
  StepState& state = seen.step(kind);
  state.in_flight = false;
  state.last_end = now;
  NoteSilence(!answer.ok() && !IsRefusal(answer.status().code()), now,
              GoesToSource(kind) ? &seen.source_silent : &seen.target_silent);
  if (!answer.ok()) {
    ++state.failures;
    state.refusals = IsRefusal(answer.status().code()) ? state.refusals + 1 : 0;
    state.error = answer.status();
    return;
  }
  state.failures = state.refusals = 0;
  state.error = absl::OkStatus();
  if (auto* import = std::get_if<v1::ImportStatus>(&*answer)) {
    if (StageOf(record) == Stage::kCopying) {
      bytes_per_s = Smoothed(bytes_per_s, *import, now - seen.import_at);
      limit_mb_per_s = seen.pace.most_mb_per_s();
      was_held_by_source = was_held_by_source || import->pace().starts_with(kHeldBySource);
      was_held_by_target = was_held_by_target || import->pace().starts_with(kHeldByTarget);
    }
    seen.import = std::move(*import);
    seen.import_at = now;
    const auto code = static_cast<absl::StatusCode>(seen.import->error_code());
    const bool is_silent = code == absl::StatusCode::kUnavailable || code == absl::StatusCode::kDeadlineExceeded;
    NoteSilence(is_silent, now, &seen.source_silent);
    if (seen.import->has_mirror() && !seen.mirror_began) seen.mirror_began = now;
    // The target asks the source's replicas in turn. A dead one must not hide that the others refuse.
    if (IsRefusal(code)) {
      if (!seen.import_refused) seen.import_refused = now;
    } else if (!is_silent) {
      seen.import_refused.reset();
    }
  } else if (auto* verify = std::get_if<v1::VerifyStatus>(&*answer)) {
    const bool again = seen.verify && seen.verify->done() && !seen.verify->equal();
    if (again) ++seen.verify_restarts;
    if (verify->bytes() > (seen.verify ? seen.verify->bytes() : 0)) {
      last_progress = now;
      const std::chrono::duration<double> lasted = now - seen.stage_seen;
      if (lasted.count() > 0) hashed_bytes_per_s = static_cast<double>(verify->bytes()) / lasted.count();
    }
    seen.verify = std::move(*verify);
  } else if (auto* indexes = std::get_if<v1::IndexesStatus>(&*answer)) {
    // Writes of applications raise both numbers.
    const auto missing = [](const v1::IndexesStatus& told) { return told.documents() - told.documents_added(); };
    if (seen.indexes && missing(*indexes) < missing(*seen.indexes) &&
        indexes->documents_added() > seen.indexes->documents_added())
      last_progress = now;
    seen.indexes = std::move(*indexes);
  } else {
    state.answer = std::get<v1::StepResponse>(std::move(*answer));
    if (Milliseconds* timed = TimedShard(&seen, kind)) *timed = now - sent;
    if (kind == StepKind::kFence) seen.fence_answered = now;
    if (kind == StepKind::kComplete || kind == StepKind::kFenceReads || kind == StepKind::kPassTime)
      seen.switch_answered = now;
  }
}

MoveWork MoveTask::Work() const {
  constexpr double kNearItsLimit = 0.8;
  MoveWork work{.stage = StageOf(record), .bytes_per_s = bytes_per_s, .hashed_bytes_per_s = hashed_bytes_per_s};
  const bool has_error = work.stage == Stage::kCopying && seen.import && !seen.import->error().empty();
  work.stands_still = record.paused() || seen.target_silent || seen.source_silent || has_error;
  work.is_limited = limit_mb_per_s > 0 && bytes_per_s >= kNearItsLimit * 1e6 * limit_mb_per_s;
  work.is_governed = was_held_by_source || was_held_by_target;
  work.is_held_only_by_source = was_held_by_source && !was_held_by_target;
  const bool has_indexes = work.stage > Stage::kVerifying || (seen.indexes && seen.indexes->settled());
  work.indexes = has_indexes || record.reverses() != 0 ? 0 : static_cast<int>(seen.context.indexes.size());
  if (seen.indexes) work.index_seconds_left = static_cast<double>(seen.indexes->left_ms()) / 1000;
  if (seen.indexes && seen.indexes->documents() > 0) {
    work.index_progress =
        static_cast<double>(seen.indexes->documents_added()) / static_cast<double>(seen.indexes->documents());
  }
  if (seen.verify) work.hashed_bytes = static_cast<double>(seen.verify->bytes());
  if (!seen.import) return work;
  work.bytes = static_cast<double>(std::max(seen.import->bytes_total(), seen.import->bytes()));
  work.copied_bytes = static_cast<double>(seen.import->bytes());
  if (work.stage > Stage::kCopying && seen.import->mb_per_s() > 0) work.bytes_per_s = 1e6 * seen.import->mb_per_s();
  work.copied_documents = static_cast<double>(seen.import->documents());
  if (work.stage == Stage::kVerifying) work.hash_seconds_left = HashSecondsLeft(record, seen, work.bytes);
  return work;
}

v1::MigrationProgress MoveTask::Progress() const {
  v1::MigrationProgress progress;
  if (seen.import) {
    progress.set_bytes_copied(seen.import->bytes());
    progress.set_bytes_total(seen.import->bytes_total());
    progress.set_documents_copied(seen.import->documents());
    progress.set_source_applied(seen.import->source_applied());
    progress.set_cursor(seen.import->cursor());
    progress.set_mb_per_s(seen.import->recent_mb_per_s() > 0 ? seen.import->recent_mb_per_s()
                                                             : seen.import->mb_per_s());
    if (seen.import->has_mirror()) *progress.mutable_mirror() = seen.import->mirror();
  }
  if (seen.verify) progress.set_verified_bytes(seen.verify->bytes());
  const bool copying = StageOf(record) == Stage::kCopying && seen.import;
  const MoveWork work = Work();
  if (work.stands_still) {
    progress.clear_mb_per_s();
    progress.set_pace(waiting);
    return progress;
  }
  progress.set_seconds_left(SecondsLeft({&work, 1}, 0, 1));
  progress.set_pace(copying && !seen.import->pace().empty() ? seen.import->pace() : waiting);
  return progress;
}

}  // namespace terrane::migration
