// Finds entries of the oplog by their hybrid times, which grow with the position.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "shard/state/entry_times.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// The time of the entry at which a valid cursor stands. Does not parse the rest of it.
absl::StatusOr<uint64_t> TimeOfEntry(const storage::OplogCursor& cursor);

// The position after the last entry with a time before `time`; the first kept position if there is no such entry. Reads
// from the disk. kOutOfRange: the oplog was trimmed meanwhile.
absl::StatusOr<Position> PositionOfTime(const storage::ReadView& view, uint64_t time);
// No entry before the cursor has a change at `time` or later. kOutOfRange: the oplog no longer reaches back so far.
absl::StatusOr<std::unique_ptr<storage::OplogCursor>> OplogFromTime(const storage::ReadView& view, uint64_t time);

absl::Status ParseOplogEntry(std::string_view bytes, Position position, terrane::v1::OplogEntry* entry);
EntryTimes TimesOf(const terrane::v1::OplogEntry& entry);

}  // namespace terrane::shard
