// The stages of a move and the transitions between them. Pure, thread-safe.
//
//   planned -> preparing -> copying -> catching_up -> verifying -> fencing -> committed
//                                           ^                         |
//                                           +--- end of an attempt ---+
//   committed -> reversible -> cleaning -> done
//                reversible <-> rolling_back -> rolled_back
//   any stage before committed -> aborting -> aborted
//
// The record of a move (v1::Migration) is in exactly one stage. The metadata service commits a stage before any step of
// it is sent.
#pragma once

#include <string>
#include <string_view>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::migration {

enum class Stage {
  kPlanned = 0,       // waits until its shards may start another move
  kPreparing = 1,     // the source pins its oplog; the target creates an empty copy
  kCopying = 2,       // the target copies segments
  kCatchingUp = 3,    // the target applies the source's oplog
  kVerifying = 4,     // both shards hash their disks; then the move waits until a switch fits into its budget
  kFencing = 5,       // F, K and G are logged; then the move is committed
  kCommitted = 6,     // the target owns the chunk; the coordinator tells both shards
  kReversible = 7,    // the way back keeps the old copy up to date; usually lasts 0 s
  kCleaning = 8,      // the source removes the old copy
  kDone = 9,          // ended
  kAborting = 10,     // both shards log the end of the move; the target removes its copy
  kAborted = 11,      // ended
  kRollingBack = 12,  // the way back switches
  kRolledBack = 13,   // ended
};

// All stages, in order.
inline constexpr Stage kAllStages[] = {Stage::kPlanned,     Stage::kPreparing, Stage::kCopying,   Stage::kCatchingUp,
                                       Stage::kVerifying,   Stage::kFencing,   Stage::kCommitted, Stage::kReversible,
                                       Stage::kCleaning,    Stage::kDone,      Stage::kAborting,  Stage::kAborted,
                                       Stage::kRollingBack, Stage::kRolledBack};

// The command of the metadata service that takes a move from one stage to another.
enum class Edge {
  kNone,        // not allowed
  kAdvance,     // AdvanceMigration
  kEndAttempt,  // EndAttempt: gives up a fence or the whole move
  kCommit,      // CommitMigration; cannot be undone
};

Edge EdgeBetween(Stage from, Stage to);

// The move is over, and its record does not change any more.
bool IsEnded(Stage stage);
// The source still owns the chunk, and the move can be aborted.
bool BeforeCommit(Stage stage);

// A way back that keeps the old copy up to date, and is not asked to switch.
bool WaitsForWish(const v1::Migration& record);
// How the reason of a move begins that was aborted because its copy was wrong.
inline constexpr std::string_view kCopiesDiffer = "source and target differ";
inline bool HasFailedItsProof(const v1::Migration& record) {
  return record.reason().contains(kCopiesDiffer);
}
// The number of the present attempt, without those that a pause has ended. A way back counts from its latest wish.
uint32_t TriesOf(const v1::Migration& record);

// The name for logs, settings and people, such as "catching_up".
std::string_view NameOf(Stage stage);
// Sets `stage` to the one with this name. Returns false if there is none.
bool ParseStage(std::string_view name, Stage* stage);

Stage StageOf(const v1::Migration& record);
v1::Migration::Stage ToProto(Stage stage);
// Returns false for a stage that only a newer program knows.
bool IsKnownStage(int value);

}  // namespace terrane::migration
