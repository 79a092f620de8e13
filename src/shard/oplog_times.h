// Finds entries of the oplog by their hybrid times, which grow with the position.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "storage/read_view.h"

namespace terrane::shard {

// The time of the entry at which a valid cursor stands. Does not parse the rest of it.
absl::StatusOr<uint64_t> TimeOfEntry(const storage::OplogCursor& cursor);

// The position after the last entry with a time before `time`; the first kept position if there is no such entry. Reads
// from the disk. kOutOfRange: the oplog was trimmed meanwhile.
absl::StatusOr<Position> PositionOfTime(const storage::ReadView& view, uint64_t time);

}  // namespace terrane::shard
