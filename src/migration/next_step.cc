#include "migration/next_step.h"

#include <algorithm>

#include "common/base/strings.h"
#include "migration/batches.h"
#include "migration/stage_steps.h"

namespace terrane::migration {
namespace {

using std::chrono::milliseconds;

// A move is given up when a step was refused this often in a row. Damage (kDataLoss) ends it at once.
constexpr int kRefusalsToGiveUp = 5;

MonotonicTime Backoff(Stage stage, int failures) {
  // During a switch writers are waiting, so try again quickly.
  bool hurry = stage == Stage::kFencing || stage == Stage::kCommitted;
  milliseconds first(hurry ? 2 : 10);
  milliseconds most(hurry ? 50 : 1000);
  return std::min<MonotonicTime>(first * (1 << std::min(failures - 1, 10)), most);
}

bool PausedHere(const v1::Migration& record, const Observations& seen) {
  return !seen.pause_at.empty() && seen.pause_at == NameOf(StageOf(record));
}

void Dispatch(StageContext& context) {
  switch (StageOf(context.record)) {
    case Stage::kPlanned:
      return PlanPlanned(context);
    case Stage::kPreparing:
      return PlanPreparing(context);
    case Stage::kCopying:
      return PlanCopying(context);
    case Stage::kCatchingUp:
      return PlanCatchingUp(context);
    case Stage::kVerifying:
      return PlanVerifying(context);
    case Stage::kFencing:
      return PlanFencing(context);
    case Stage::kCommitted:
      return PlanCommitted(context);
    case Stage::kReversible:
      return PlanReversible(context);
    case Stage::kCleaning:
      return PlanCleaning(context);
    case Stage::kAborting:
      return PlanAborting(context);
    case Stage::kRollingBack:  // the way back does the work
    case Stage::kDone:
    case Stage::kAborted:
    case Stage::kRolledBack:
      return;
  }
}

// Whether the time of the attempt is over: by the wall clock that the record names, or by this coordinator's own clock
// since it saw the stage. So a wall clock that jumps back does not keep writers waiting (trap T44).
bool DeadlinePassed(StageContext& context) {
  const auto& seen = context.seen;
  MonotonicTime own_end = seen.stage_seen + milliseconds(context.record.max_pause_ms());
  int64_t left_ms = context.record.fence_deadline_ms() - seen.wall.count();
  if (left_ms <= 0 || seen.now >= own_end) return true;
  context.WakeAt(std::min<MonotonicTime>(own_end, seen.now + milliseconds(left_ms)));
  return false;
}

// Empty: the move continues.
std::string WhyGiveUp(StageContext& context) {
  const v1::Migration& record = context.record;
  const Observations& seen = context.seen;
  // While the owner is away, the standby may be the only copy that is left. So only an operator ends it then.
  if (WaitsForWish(record) && seen.wall.count() >= record.reversible_until_ms() && !seen.source_silent)
    return "the window has closed";
  if (context.IsGone(seen.target_silent)) return context.SilenceOf(record.target());
  if (record.reverses() != 0 || !context.IsGone(seen.source_silent)) return "";
  return seen.import && !seen.import->error().empty()
             ? StrCat("the target has had no data for too long (", kGiveUpSetting, "): ", seen.import->error())
             : context.SilenceOf(record.source());
}

// Only while the target is asked again and again. At other times a silence may be old news.
void NameSilentShard(StageContext& context) {
  const Observations& seen = context.seen;
  const Stage stage = StageOf(context.record);
  const bool polls = stage == Stage::kCopying || stage == Stage::kVerifying ||
                     (stage == Stage::kCatchingUp && !seen.context.waits_in_batch);
  if (!polls) return;
  if (seen.target_silent) {
    context.Wait(StrCat("shard ", context.record.target(), " does not answer; ", context.plan->waiting));
  } else if (seen.source_silent) {
    context.Wait(StrCat("no data comes from shard ", context.record.source(), "; ", context.plan->waiting));
  }
}

}  // namespace

std::string_view NameOf(StepKind kind) {
  switch (kind) {
    case StepKind::kPin:
      return "pin";
    case StepKind::kPrepare:
      return "prepare";
    case StepKind::kImport:
      return "import";
    case StepKind::kVerify:
      return "verify";
    case StepKind::kSetIndexes:
      return "set indexes";
    case StepKind::kFence:
      return "fence";
    case StepKind::kFenceReads:
      return "fence reads";
    case StepKind::kComplete:
      return "complete";
    case StepKind::kPassTime:
      return "pass time";
    case StepKind::kOwn:
      return "own";
    case StepKind::kRelease:
      return "release";
    case StepKind::kEndAttemptSource:
      return "end attempt (source)";
    case StepKind::kEndAttemptTarget:
      return "end attempt (target)";
    case StepKind::kDropTarget:
      return "drop copy (target)";
    case StepKind::kDropSource:
      return "drop copy (source)";
    case StepKind::kGiveUp:
      return "give up";
  }
  return "unknown";
}

bool IsRefusal(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kDataLoss:
    case absl::StatusCode::kUnimplemented:
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kPermissionDenied:
      return true;
    default:  // these may pass by themselves
      return false;
  }
}

Plan NextStep(const v1::Migration& record, const Observations& seen) {
  Plan plan;
  StageContext context(record, seen, &plan);
  const Stage stage = StageOf(record);
  if (IsEnded(stage)) return plan;

  if (BeforeCommit(stage) && record.abort_requested()) {
    context.EndAttempt(/*abort=*/true, record.reason().empty() ? "an abort was requested" : record.reason());
    context.Wait("is being aborted");
    return plan;
  }
  if (stage == Stage::kFencing && DeadlinePassed(context)) {
    std::string why = StrCat("the switch did not finish within ", record.max_pause_ms(), " ms");
    for (StepKind kind : {StepKind::kFence, StepKind::kComplete, StepKind::kFenceReads, StepKind::kPassTime}) {
      if (seen.step(kind).answer || (kind == StepKind::kPassTime && seen.step(kind).tries == 0)) continue;
      StrAppend(&why, ": no answer to '", NameOf(kind), "'");
      if (!seen.step(kind).error.ok()) StrAppend(&why, ", last error ", FromAbsl(seen.step(kind).error.message()));
      break;
    }
    context.EndAttempt(/*abort=*/record.reverses() == 0 && TriesOf(record) >= kMaxAttempts, why);
    context.Wait("the attempt is over");
    return plan;
  }
  if (record.paused()) {
    PlanPaused(context);
    return plan;
  }
  if (const std::string why = BeforeCommit(stage) ? WhyGiveUp(context) : ""; !why.empty()) {
    context.EndAttempt(/*abort=*/true, why);
    context.Wait("is being aborted");
    return plan;
  }
  if (PausedHere(record, seen)) {
    context.Wait(StrCat("setting test.pause_at holds it in ", NameOf(stage)));
    return plan;
  }
  Dispatch(context);
  NameSilentShard(context);
  return plan;
}

// ---- StageContext ---------------------------------------------------------------------------------------------------

const v1::StepResponse* StageContext::Once(StepKind kind, const std::string& shard, StepRequest request,
                                           milliseconds timeout) {
  const StepState& state = seen.step(kind);
  if (state.answer) return &*state.answer;
  if (state.in_flight) return nullptr;
  if (state.failures > 0) {
    MonotonicTime next = state.last_end + Backoff(StageOf(record), state.failures);
    if (!state.error.ok() && plan->waiting.empty()) {
      Wait(StrCat("'", NameOf(kind), "' on ", shard, " failed ", state.failures,
                  " times and will be tried again: ", FromAbsl(state.error.message())));
    }
    if (seen.now < next) {
      WakeAt(next);
      return nullptr;
    }
  }
  plan->sends.push_back(Step{kind, shard, std::move(request), timeout});
  return nullptr;
}

void StageContext::Poll(StepKind kind, const std::string& shard, StepRequest request, MonotonicTime interval) {
  const StepState& state = seen.step(kind);
  if (state.failures > 0 && !state.error.ok()) {
    Wait(StrCat("'", NameOf(kind), "' on ", shard, " failed ", state.failures,
                " times and will be tried again: ", FromAbsl(state.error.message())));
  }
  if (state.in_flight) return;
  MonotonicTime next = state.tries == 0 ? seen.now : state.last_end + interval;
  if (state.failures > 0) next = std::max(next, state.last_end + Backoff(StageOf(record), state.failures));
  if (seen.now < next) return WakeAt(next);
  plan->sends.push_back(Step{kind, shard, std::move(request), milliseconds(2000)});
}

void StageContext::Propose(v1::MetadataCommand command) {
  if (seen.proposing || plan->command) return;
  if (seen.now < seen.propose_not_before) return WakeAt(seen.propose_not_before);
  command.set_now_ms(seen.wall.count());
  plan->command = std::move(command);
}

void StageContext::Advance(Stage to, v1::Migration update) {
  v1::MetadataCommand command;
  auto* advance = command.mutable_advance_migration();
  advance->set_id(record.id());
  advance->set_from(record.stage());
  advance->set_attempt(record.attempt());
  advance->set_to(ToProto(to));
  *advance->mutable_update() = std::move(update);
  Propose(std::move(command));
}

void StageContext::EndAttempt(bool abort, const std::string& why) {
  v1::MetadataCommand command;
  auto* end = command.mutable_end_attempt();
  end->set_id(record.id());
  end->set_attempt(record.attempt());
  end->set_abort(abort);
  end->set_why(why);
  Propose(std::move(command));
}

bool StageContext::RefusedForGood(StepKind kind, std::string* why) const {
  if (kind == StepKind::kImport && seen.import_refused &&
      IsRefusal(static_cast<absl::StatusCode>(seen.import->error_code())) &&
      seen.import_at - *seen.import_refused >= kImportRefusedAborts) {
    *why = StrCat("the import was refused for ", kImportRefusedAborts.count(), " s: ", seen.import->error());
    return true;
  }
  const StepState& state = seen.step(kind);
  if (state.refusals == 0) return false;
  if (state.error.code() != absl::StatusCode::kDataLoss && state.refusals < kRefusalsToGiveUp) return false;
  *why = StrCat("'", NameOf(kind), "' was refused: ", FromAbsl(state.error.message()));
  return true;
}

bool StageContext::IsGone(const std::optional<MonotonicTime>& silent_since) const {
  return silent_since && seen.now - *silent_since >= seen.give_up;
}

std::string StageContext::SilenceOf(const std::string& shard) const {
  return StrCat("shard ", shard, " has not answered for ", seen.give_up / std::chrono::seconds(1), " s (",
                kGiveUpSetting, ")");
}

void StageContext::WakeAt(MonotonicTime when) {
  if (!plan->wake_at || when < *plan->wake_at) plan->wake_at = when;
}

MonotonicTime StageContext::PollInterval(milliseconds least, milliseconds most) const {
  // The end of the work is noticed at most 25 ms late, or a fortieth of its time.
  constexpr MonotonicTime kLittle = milliseconds(25);
  const MonotonicTime lasted = seen.now - seen.stage_seen;
  // There is rarely news before the target has logged an entry, and a busy target should not be asked in vain.
  const MonotonicTime useful = std::max(lasted / 10, std::chrono::duration_cast<MonotonicTime>(seen.target_step));
  return std::clamp<MonotonicTime>(std::max(std::min(useful, kLittle), lasted / 40), least, most);
}

v1::MoveRef StageContext::Ref() const {
  v1::MoveRef ref;
  ref.set_migration_id(record.id());
  ref.set_attempt(record.attempt());
  return ref;
}

v1::MovePace StageContext::Pace() const {
  v1::MovePace pace = seen.pace;
  pace.set_paused(record.paused());
  // A move within a shard brings no relief.
  pace.set_urgent(seen.import && seen.import->source_needs_relief() && record.source() != record.target());
  return pace;
}

v1::SetIndexesStep StageContext::IndexesRequest() const {
  const MoveContext& collection = seen.context;
  v1::SetIndexesStep step;
  auto* entry = step.mutable_entry();
  entry->set_collection_id(record.collection_id());
  entry->set_copy_id(record.target_copy());
  entry->set_schema_revision(collection.schema_revision);
  entry->set_name_revision(collection.name_revision);
  if (collection.name_revision != 0) entry->set_name(collection.collection);
  entry->mutable_indexes()->Add(collection.indexes.begin(), collection.indexes.end());
  if (collection.write_gate) *entry->mutable_write_gate() = *collection.write_gate;
  if (collection.options) *entry->mutable_options() = *collection.options;
  *step.mutable_pace() = Pace();
  return step;
}

v1::ImportStep StageContext::ImportRequest() const {
  v1::ImportStep step;
  *step.mutable_move() = Ref();
  step.set_copy_id(record.target_copy());
  for (const std::string& endpoint : seen.context.source_endpoints) step.add_source_endpoints(endpoint);
  *step.mutable_pace() = Pace();
  // Until then the verification may still find a difference, and repair it.
  step.set_waits(BatchOf(record) != 0 && (!record.fold_copied() || seen.context.waits_in_batch));
  step.set_standby(WaitsForWish(record) && seen.verify && seen.verify->equal());
  return step;
}

v1::PinStep StageContext::PinRequest() const {
  v1::PinStep step;
  auto* entry = step.mutable_entry();
  *entry->mutable_move() = Ref();
  entry->set_collection_id(record.collection_id());
  *entry->mutable_range() = record.range();
  entry->set_copy_id(record.source_copy());
  if (record.reverses() != 0)
    entry->set_keep_from(std::max(record.pin(), seen.import ? seen.import->stored_cursor() : 0));
  return step;
}

v1::PrepareStep StageContext::PrepareRequest(uint64_t pin) const {
  v1::PrepareStep step;
  auto* entry = step.mutable_entry();
  *entry->mutable_move() = Ref();
  entry->set_collection_id(record.collection_id());
  entry->set_epoch(seen.context.epoch);
  *entry->mutable_range() = record.range();
  entry->set_copy_id(record.target_copy());
  entry->set_token(record.token());
  entry->set_source(record.source());
  entry->set_source_copy(record.source_copy());
  entry->set_collection(seen.context.collection);
  entry->set_shard_key(seen.context.shard_key);
  entry->set_pin(pin);
  entry->set_standby(record.reverses() != 0);
  entry->set_leased(record.leased());
  entry->set_shared(record.partner() != 0 || BatchOf(record) != 0);
  return step;
}

bool StageContext::LagIsMeasured() const {
  return seen.import && seen.import->source_applied() != 0 && seen.import->error().empty();
}

void StageContext::WaitForLag() {
  const bool failed = seen.import && !seen.import->error().empty();
  Wait(failed ? StrCat("the target's lag is unknown; it tries again: ", seen.import->error())
              : "the target does not know yet how far it lags behind the source");
}

SwitchCosts StageContext::Costs() const {
  SwitchCosts costs;
  if (seen.import) {
    costs.lag_entries = seen.import->lag_entries();
    costs.apply_entries_per_s = seen.import->apply_entries_per_s();
  }
  costs.metadata_commit = seen.metadata_commit.value_or(Milliseconds(0));
  costs.source_step = seen.source_step.count() > 0 ? seen.source_step : costs.metadata_commit;
  costs.target_step = seen.target_step.count() > 0 ? seen.target_step : costs.metadata_commit;
  return costs;
}

v1::EndAttemptStep StageContext::EndAttemptRequest(uint32_t attempt, bool abort, bool source) const {
  v1::EndAttemptStep step;
  auto* entry = step.mutable_entry();
  entry->mutable_move()->set_migration_id(record.id());
  entry->mutable_move()->set_attempt(attempt);
  entry->set_collection_id(record.collection_id());
  *entry->mutable_range() = record.range();
  entry->set_token(record.token());
  entry->set_abort(abort);
  entry->set_copy_id(source ? record.source_copy() : record.target_copy());
  return step;
}

}  // namespace terrane::migration
