// Estimates when a move will switch. Pure.
//
// It counts all work in bytes as if they were copied, like the governor. So the rate of the copy also tells how long hashes and
// indexes will take. A move of a batch waits until all have copied, then for the indexes of the whole copy, and then for its turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "migration/stages.h"

namespace terrane::migration {

// What the coordinator knows about one move. A number is 0 while it is unknown.
struct MoveWork {
  Stage stage = Stage::kPlanned;
  bool stands_still = false;  // it is paused, or a shard is silent
  double bytes = 0;
  double copied_bytes = 0;
  double copied_documents = 0;
  double bytes_per_s = 0;               // of its copy: over the last seconds, and the mean once it has ended
  bool is_limited = false;              // by an operator's rate, which concerns only the copy
  bool is_governed = false;             // a governor has held its copy back
  bool is_held_only_by_source = false;  // by its governor, which does not slow the target's indexes down
  int indexes = 0;                      // that the target has not built yet
  double hashed_bytes = 0;
  double hashed_bytes_per_s = 0;  // this field and the next three: as measured
  double hash_seconds_left = 0;
  double index_seconds_left = 0;
  double index_progress = 0;  // from 0 to 1
};

// `batch` has the open moves in their order, of which `turns` work at the same time. 0: unknown.
double SecondsLeft(std::span<const MoveWork> batch, size_t own, uint32_t turns);

}  // namespace terrane::migration
