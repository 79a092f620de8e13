// The order in which the moves of a fold work (docs/internals/move-protocol.md). Pure.
//
// First all copy, a few at a time. Only then may one switch, because no segment may enter a copy that serves. They catch up
// and switch a few at a time too. A move that waits for its turn sends no step, and its target reads no oplog.
#pragma once

#include <cstdint>

#include "common/limits/fold_limits.h"
#include "migration/stages.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::migration {

inline bool HasCopied(const v1::Migration& record) {
  return StageOf(record) >= Stage::kCatchingUp;
}

// The id of the move whose turn this one takes over; 0: it needs none.
inline uint64_t PredecessorInFold(const v1::Migration& record) {
  return record.fold() != 0 && record.id() >= record.fold() + kFoldMovesAtOnce ? record.id() - kFoldMovesAtOnce : 0;
}

// `predecessor`: null if there is none, or its record is forgotten.
inline bool WaitsInFold(const v1::Migration& record, const v1::Migration* predecessor) {
  if (record.fold() == 0) return false;
  if (StageOf(record) == Stage::kPlanned) return predecessor != nullptr && !HasCopied(*predecessor);
  // One that has tried to switch keeps its turn.
  if (StageOf(record) != Stage::kCatchingUp || record.attempt() > 1) return false;
  return !record.fold_copied() || (predecessor != nullptr && BeforeCommit(StageOf(*predecessor)));
}

}  // namespace terrane::migration
