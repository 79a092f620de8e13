// Decides what the coordinator does next for a move, from the committed record and from the answers since.
//
// Pure: no thread, clock or network. The host (coordinator_loop.h) carries out the plan. It calls again when an answer
// arrives, the record changes, or `wake_at` is reached. A plan may be carried out twice, by two coordinators at once,
// or late: shards check move and attempt when they apply a step, and the metadata service compares stage and attempt.
// Only the record is kept; observations may be lost at any time (trap T43).
//
// Whatever was observed, these invariants hold (docs/internals/move-protocol.md):
//   I5  F is sent only in FENCING. K and G are sent only after F was answered, and the commit only after all
//       three were, in the same attempt.
//   I6  A shard is told that an attempt has ended, which opens its fence, only when the record says so. An
//       unknown outcome of the commit does not say so (trap T07), nor does a timer (trap T08): the target might
//       still win.
//   I7  Before the commit, everything can be undone without an operator. After it, only another move undoes it.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "migration/limits.h"
#include "migration/pause.h"
#include "migration/stages.h"
#include "migration/steps.h"

namespace terrane::migration {

// After this many failed switches the move is aborted.
inline constexpr uint32_t kMaxAttempts = 3;
// A move is aborted if its import was refused for this long without a success, for example because the target's disk is
// full or the source cannot read a block. That is long enough for a failover, or for another replica to take over.
inline constexpr std::chrono::seconds kImportRefusedAborts{60};

// One kind of step, since the record entered its current stage and attempt.
struct StepState {
  bool in_flight = false;
  std::optional<v1::StepResponse> answer;  // set when the step succeeded; it is then not sent again
  int failures = 0;                        // in a row
  int refusals = 0;                        // of these failures, the last ones that were refusals
  absl::Status error;                      // of the last try; OK if it succeeded
  MonotonicTime last_end{0};               // when the last try was answered
  int tries = 0;
};

// The collection and the source as they are now.
struct MoveContext {
  std::string collection;
  std::string shard_key;  // BSON pattern
  uint64_t epoch = 0;
  uint64_t schema_revision = 0;
  std::vector<v1::Index> indexes;
  std::vector<std::string> source_endpoints;  // the leader first, if it is known
  bool may_free_chunk = false;                // the cluster's feature level knows that command
  std::optional<Stage> partner;               // of the other move of a merge
  std::optional<v1::WriteGate> write_gate{};
  bool may_have_locks = false;  // the feature level has transactions over several shards
  std::optional<v1::CollectionOptions> options{};
  bool waits_in_batch = false;  // see batches.h
  uint64_t name_revision = 0;   // as in v1::Collection
};

struct Observations {
  MonotonicTime now{0};
  WallTime wall{0};
  MoveContext context;

  // Since the record entered its current stage and attempt. The host resets these at each change.
  MonotonicTime stage_seen{0};
  std::array<StepState, kStepKinds> steps;
  std::optional<v1::VerifyStatus> verify;
  int verify_restarts = 0;
  std::optional<v1::IndexesStatus> indexes;  // of the target's copy
  bool proposing = false;                    // a command for this move was sent and not yet answered
  MonotonicTime propose_not_before{0};       // wait until then after a failed command
  absl::Status propose_error;                // of the last command; a refused commit ends the attempt

  // Kept when the stage changes:
  std::optional<v1::ImportStatus> import;
  MonotonicTime import_at{0};
  // Since when all answers have said that the import was refused. An unreachable replica neither sets nor clears it.
  std::optional<MonotonicTime> import_refused;
  std::optional<Milliseconds> metadata_commit;  // how long the last commit of this coordinator took
  MonotonicTime metadata_commit_at{0};
  Milliseconds source_step{0};                   // how long the last logged step on the source took; 0: unknown
  Milliseconds target_step{0};                   // the same for the target
  std::optional<MonotonicTime> fence_sent;       // in the current attempt
  std::optional<MonotonicTime> read_fence_sent;  // in the current attempt
  std::optional<MonotonicTime> commit_seen;
  // This coordinator saw the current attempt enter FENCING, so no fence was sent before fence_sent.
  bool began_switch = false;
  std::optional<MonotonicTime> fence_answered;   // in the current attempt
  std::optional<MonotonicTime> switch_answered;  // the later one of K and G, in the current attempt
  // Since when the shard has not answered the coordinator or, if it is the source, the target.
  std::optional<MonotonicTime> source_silent;
  std::optional<MonotonicTime> target_silent;
  std::optional<MonotonicTime> mirror_began;

  v1::MovePace pace;
  MonotonicTime give_up = Limits().give_up;
  bool admitted = true;   // PLANNED: the move may begin
  std::string admission;  // why it may not, for people
  std::string pause_at;   // the setting test.pause_at; for tests only

  StepState& step(StepKind kind) { return steps[static_cast<size_t>(kind)]; }
  const StepState& step(StepKind kind) const { return steps[static_cast<size_t>(kind)]; }
};

struct Plan {
  std::vector<Step> sends;                     // steps to send now
  std::optional<v1::MetadataCommand> command;  // command to propose now
  std::optional<MonotonicTime> wake_at;        // call NextStep again at this time, if nothing happens before
  std::string waiting;                         // what the move waits for, for people
};

// Whether the shard has refused a step, so that repeating it fails again unless someone removes the cause. False if it
// was only unavailable.
bool IsRefusal(absl::StatusCode code);

Plan NextStep(const v1::Migration& record, const Observations& seen);

}  // namespace terrane::migration
