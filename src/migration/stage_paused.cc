// A move that an operator has paused. It proposes nothing, so neither silence nor refusals end it. The shards do not store
// the pause: each poll tells the target, because its leader may change, and an older step may arrive late.
#include "common/base/strings.h"
#include "migration/stage_steps.h"

namespace terrane::migration {

void PlanPaused(StageContext& context) {
  constexpr std::chrono::milliseconds kBetweenReminders(250);
  const v1::Migration& record = context.record;
  const Stage stage = StageOf(record);
  if (stage == Stage::kPlanned) return;
  context.Wait(StrCat(record.source(), " keeps all its changes on disk meanwhile"));
  if (stage == Stage::kPreparing) return;
  if (stage == Stage::kCatchingUp && !HasEndedLastAttempt(context))
    context.Wait("both shards are told that the last attempt is over");
  context.Poll(StepKind::kImport, record.target(), context.ImportRequest(), kBetweenReminders);
  if (stage == Stage::kVerifying && !context.seen.context.indexes.empty())
    context.Poll(StepKind::kSetIndexes, record.target(), context.IndexesRequest(), kBetweenReminders);
}

}  // namespace terrane::migration
