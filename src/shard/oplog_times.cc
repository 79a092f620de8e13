#include "shard/oplog_times.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>

#include "common/status.h"

namespace terrane::shard {

absl::StatusOr<uint64_t> TimeOfEntry(const storage::OplogCursor& cursor) {
  // Protobuf writes fields in the order of their numbers, and the time is field 1. It leaves out a time of 0.
  constexpr uint32_t kTagOfTime = 0x08;
  const std::string_view bytes = cursor.entry();
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  uint64_t time = 0;
  if (input.ReadTag() == kTagOfTime && !input.ReadVarint64(&time))
    return DataLoss("oplog entry ", cursor.position().value(), " cannot be read");
  return time;
}

absl::StatusOr<Position> PositionOfTime(const storage::ReadView& view, uint64_t time) {
  uint64_t low = view.FirstOplogPosition().value();
  uint64_t high = view.AppliedPosition().value() + 1;
  // Most callers look for a recent time. So the steps begin small, at the end, where the entries are in memory.
  for (uint64_t step = 1; low < high; step = std::min(2 * step, high)) {
    const uint64_t probe = high - std::min(step, (high - low + 1) / 2);
    TERRANE_ASSIGN_OR_RETURN(const auto cursor, view.Oplog(Position(probe)));
    TERRANE_RETURN_IF_ERROR(cursor->status());
    uint64_t found = UINT64_MAX;
    if (cursor->Valid()) {
      TERRANE_ASSIGN_OR_RETURN(found, TimeOfEntry(*cursor));
    }
    if (found < time) {
      low = cursor->position().value() + 1;
    } else {
      high = probe;
    }
  }
  return Position(low);
}

}  // namespace terrane::shard
