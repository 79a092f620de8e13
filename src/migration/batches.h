// The order in which the moves of a batch work (docs/internals/move-protocol.md). Pure.
//
// First all copy, a few at a time. Only then may one switch, because no segment may enter a copy that serves. They catch up
// and switch a few at a time too. A move that waits for its turn sends no step, and its target reads no oplog.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/limits/batch_limits.h"
#include "migration/stages.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::migration {

// The id of the first move of the record's batch, which may be a fold; 0: the move is in none.
inline uint64_t BatchOf(const v1::Migration& record) {
  return record.fold() != 0 ? record.fold() : record.batch();
}

// For people.
inline std::string_view KindOfBatch(const v1::Migration& record) {
  return record.fold() != 0 ? "fold" : "batch";
}

// How many moves of the record's batch work at the same time.
inline uint32_t TurnsOfBatch(const v1::Migration& record) {
  return record.fold() != 0 ? kFoldMovesAtOnce : record.batch_turns();
}

inline bool HasCopied(const v1::Migration& record) {
  return StageOf(record) >= Stage::kCatchingUp;
}

// The id of the move whose turn this one takes over; 0: it needs none.
inline uint64_t PredecessorInBatch(const v1::Migration& record) {
  const bool follows = BatchOf(record) != 0 && record.id() >= BatchOf(record) + TurnsOfBatch(record);
  return follows ? record.id() - TurnsOfBatch(record) : 0;
}

// `predecessor`: null if there is none, or its record is forgotten.
inline bool WaitsInBatch(const v1::Migration& record, const v1::Migration* predecessor) {
  if (BatchOf(record) == 0) return false;
  if (StageOf(record) == Stage::kPlanned) return predecessor != nullptr && !HasCopied(*predecessor);
  // One that has tried to switch keeps its turn.
  if (StageOf(record) != Stage::kCatchingUp || record.attempt() > 1) return false;
  return !record.fold_copied() || (predecessor != nullptr && BeforeCommit(StageOf(*predecessor)));
}

}  // namespace terrane::migration
