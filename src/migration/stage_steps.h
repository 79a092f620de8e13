// One function for each stage; NextStep calls them (stage_*.cc). Private to src/migration.
#pragma once

#include <string>

#include "migration/next_step.h"

namespace terrane::migration {

// The record, the observations, and the plan that the function fills in.
class StageContext {
 public:
  StageContext(const v1::Migration& record, const Observations& seen, Plan* plan)
      : record(record), seen(seen), plan(plan) {}

  const v1::Migration& record;
  const Observations& seen;
  Plan* const plan;

  // For a step that must succeed once. Returns its answer if there is one. Otherwise sends the step, unless it is
  // already sent or must wait for its next try, and returns null.
  const v1::StepResponse* Once(StepKind kind, const std::string& shard, StepRequest request,
                               std::chrono::milliseconds timeout);
  // For a step that is sent repeatedly. Sends it again `interval` after the last answer.
  void Poll(StepKind kind, const std::string& shard, StepRequest request, MonotonicTime interval);

  void Propose(v1::MetadataCommand command);
  // Changes the stage to `to` (which may be the current one) and sets the fields of `update`.
  void Advance(Stage to, v1::Migration update = {});
  // Ends the attempt in FENCING and gives up the fence or, with `abort`, ends the whole move in any stage before the
  // commit.
  void EndAttempt(bool abort, const std::string& why);

  // Whether a step was refused often enough to give up the move; sets `why`. Being unavailable is not a refusal.
  bool RefusedForGood(StepKind kind, std::string* why) const;

  bool IsGone(const std::optional<MonotonicTime>& silent_since) const;
  // Says that the shard is gone, for people.
  std::string SilenceOf(const std::string& shard) const;

  void WakeAt(MonotonicTime when);
  void Wait(std::string why) { plan->waiting = std::move(why); }
  // How often to ask about something that runs since the stage began: often at first, then less.
  MonotonicTime PollInterval(std::chrono::milliseconds least, std::chrono::milliseconds most) const;

  v1::MoveRef Ref() const;
  v1::MovePace Pace() const;
  v1::SetIndexesStep IndexesRequest() const;
  v1::ImportStep ImportRequest() const;
  v1::PinStep PinRequest() const;
  v1::PrepareStep PrepareRequest(uint64_t pin) const;
  // Whether the target's reported lag can be used: the target has heard from the source, and its last step did not
  // fail. A new leader of the target reports 0 at first, and one that lost its connection repeats the last value, so a
  // busy chunk could be fenced too early (trap T28).
  bool LagIsMeasured() const;
  // Waits until the lag is measured, and says why.
  void WaitForLag();
  // The durations for PredictPause, as far as this coordinator has measured them.
  SwitchCosts Costs() const;
  v1::EndAttemptStep EndAttemptRequest(uint32_t attempt, bool abort, bool source) const;
};

void PlanPlanned(StageContext& context);
void PlanPreparing(StageContext& context);
void PlanCopying(StageContext& context);
void PlanCatchingUp(StageContext& context);
void PlanVerifying(StageContext& context);
void PlanFencing(StageContext& context);
void PlanCommitted(StageContext& context);
void PlanReversible(StageContext& context);
void PlanCleaning(StageContext& context);
void PlanAborting(StageContext& context);
// In place of the function of its stage.
void PlanPaused(StageContext& context);

// Whether both shards have logged the end of the last attempt, which also opens the source's fence. Tells them if not.
bool HasEndedLastAttempt(StageContext& context);

}  // namespace terrane::migration
