// PLANNED, PREPARING, COPYING and CATCHING_UP. No request waits for these stages. To undo them, only a pin and a copy
// that serves nothing must be removed.
#include "common/base/strings.h"
#include "migration/batches.h"
#include "migration/stage_steps.h"

namespace terrane::migration {

using std::chrono::milliseconds;

namespace {

constexpr milliseconds kStepTimeout(5000);
// Pause before the second attempt; twice as long before the third.
constexpr milliseconds kAttemptPause(250);
// A target that lacks at most this many entries can be verified.
constexpr int64_t kCloseEntries = 200;

}  // namespace

void PlanPlanned(StageContext& context) {
  if (context.seen.context.waits_in_batch)
    return context.Wait(StrCat("waits until earlier moves of its ", KindOfBatch(context.record), " have copied"));
  // The two moves of a merge wait for each other, so they take one turn together.
  const std::optional<Stage> partner = context.seen.context.partner;
  if (!context.seen.admitted && partner.value_or(Stage::kPlanned) == Stage::kPlanned)
    return context.Wait(context.seen.admission);
  context.Advance(Stage::kPreparing);
}

void PlanPreparing(StageContext& context) {
  const v1::Migration& record = context.record;
  std::string why;
  if (context.RefusedForGood(StepKind::kPin, &why) || context.RefusedForGood(StepKind::kPrepare, &why)) {
    return context.EndAttempt(/*abort=*/true, why);
  }
  context.Wait("the source pins its oplog, and the target creates an empty copy");

  const v1::StepResponse* pinned = context.Once(StepKind::kPin, record.source(), context.PinRequest(), kStepTimeout);
  if (pinned == nullptr) return;

  const auto* prepared =
      context.Once(StepKind::kPrepare, record.target(), context.PrepareRequest(pinned->position()), kStepTimeout);
  if (prepared == nullptr) return;

  v1::Migration update;
  update.set_pin(pinned->position());
  context.Advance(Stage::kCopying, std::move(update));
}

void PlanCopying(StageContext& context) {
  const v1::Migration& record = context.record;
  std::string why;
  if (context.RefusedForGood(StepKind::kImport, &why)) return context.EndAttempt(/*abort=*/true, why);
  const auto& import = context.seen.import;
  if (import && import->copied()) {
    v1::Migration update;
    auto* figures = update.mutable_figures();
    *figures = record.figures();
    figures->set_documents(import->documents());
    figures->set_bytes(import->bytes());
    figures->set_segments(import->segments());
    figures->set_copy_mb_per_s(import->mb_per_s());
    return context.Advance(Stage::kCatchingUp, std::move(update));
  }
  context.Wait(import && !import->error().empty() ? StrCat("the target tries again: ", import->error())
                                                  : "the target copies the chunk");
  context.Poll(StepKind::kImport, record.target(), context.ImportRequest(),
               context.PollInterval(milliseconds(2), milliseconds(200)));
}

bool HasEndedLastAttempt(StageContext& context) {
  const v1::Migration& record = context.record;
  if (record.attempt() <= 1) return true;
  const uint32_t ended = record.attempt() - 1;
  const auto* source = context.Once(StepKind::kEndAttemptSource, record.source(),
                                    context.EndAttemptRequest(ended, false, /*source=*/true), kStepTimeout);
  const auto* target = context.Once(StepKind::kEndAttemptTarget, record.target(),
                                    context.EndAttemptRequest(ended, false, /*source=*/false), kStepTimeout);
  return source != nullptr && target != nullptr;
}

void PlanCatchingUp(StageContext& context) {
  const v1::Migration& record = context.record;
  const Observations& seen = context.seen;
  std::string why;
  if (context.RefusedForGood(StepKind::kImport, &why)) return context.EndAttempt(/*abort=*/true, why);
  if (seen.context.waits_in_batch) {
    return context.Wait(StrCat("waits until ", record.fold_copied() ? "earlier" : "all", " moves of its ",
                               KindOfBatch(record), record.fold_copied() ? " have switched" : " have copied"));
  }
  context.Wait("the target applies what was written since it copied");
  const bool told = HasEndedLastAttempt(context);
  context.Poll(StepKind::kImport, record.target(), context.ImportRequest(),
               context.PollInterval(milliseconds(2), milliseconds(100)));
  if (!told) return;
  if (seen.context.partner.value_or(Stage::kCatchingUp) < Stage::kCatchingUp)
    return context.Wait(StrCat("waits until move ", record.partner(), " has copied the other half of the merge"));
  if (TriesOf(record) > 1) {
    MonotonicTime pause = kAttemptPause * (1 << (TriesOf(record) - 2));
    if (seen.now < seen.stage_seen + pause) {
      context.Wait(StrCat("attempt ", record.attempt(), " begins after a pause"));
      return context.WakeAt(seen.stage_seen + pause);
    }
  }
  // Use only reports of this stage, because the target may have fallen behind since.
  if (!seen.import || seen.import_at < seen.stage_seen || !seen.import->copied()) return;
  if (!context.LagIsMeasured()) return context.WaitForLag();
  // The verification applies the rest without any pause, which requests would feel. So more is accepted only with time.
  const Milliseconds accepted =
      std::min<Milliseconds>(milliseconds(record.max_pause_ms()) / 2.0, (seen.now - seen.stage_seen) / 50);
  const bool close = seen.import->lag_entries() <= kCloseEntries ||
                     PredictDrain(seen.import->lag_entries(), seen.import->apply_entries_per_s()) <= accepted;
  if (!close) {
    return context.Wait(StrCat("the target lacks ", seen.import->lag_entries(),
                               " entries of the source's oplog and applies ",
                               static_cast<int64_t>(seen.import->apply_entries_per_s()), "/s"));
  }
  context.Advance(Stage::kVerifying);
}

}  // namespace terrane::migration
