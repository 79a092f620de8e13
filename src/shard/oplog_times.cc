#include "shard/oplog_times.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/base/time_text.h"

namespace terrane::shard {
namespace {

absl::Status CheckOplogReaches(const storage::ReadView& view, uint64_t time) {
  const Position first = view.FirstOplogPosition();
  if (first.value() <= 1) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const auto cursor, view.Oplog(first));
  TERRANE_RETURN_IF_ERROR(cursor->status());
  if (!cursor->Valid()) return absl::OutOfRangeError("its oplog is empty");
  TERRANE_ASSIGN_OR_RETURN(const uint64_t oldest, TimeOfEntry(*cursor));
  if (oldest <= time) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kOutOfRange, "its oldest change is from ", UtcText(WallOfHybrid(oldest)),
                    " (see the settings keep-changes and keep-changes-bytes)");
}

}  // namespace

EntryTimes TimesOf(const v1::OplogEntry& entry) {
  if (entry.parts().empty()) return EntryTimes::OfWrite(entry.hybrid_time(), entry);
  return EntryTimes::OfCommit(entry.commit_time() != 0 ? entry.commit_time() : entry.hybrid_time(), entry.parts());
}

absl::Status ParseOplogEntry(std::string_view bytes, Position position, v1::OplogEntry* entry) {
  if (entry->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return absl::OkStatus();
  return DataLoss("oplog entry ", position.value(), " cannot be read");
}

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

absl::StatusOr<std::unique_ptr<storage::OplogCursor>> OplogFromTime(const storage::ReadView& view, uint64_t time) {
  TERRANE_ASSIGN_OR_RETURN(const Position next, PositionOfTime(view, time));
  // The entry before it may have later times.
  const Position start =
      std::max(Position(std::max<uint64_t>(next.value(), 1) - 1), std::min(next, view.FirstOplogPosition()));
  TERRANE_ASSIGN_OR_RETURN(auto cursor, view.Oplog(start));
  // An older entry shows that nothing is missing. The oldest one must not be read then, because a trim may take it at any
  // moment.
  if (start == next) TERRANE_RETURN_IF_ERROR(CheckOplogReaches(view, time));
  return cursor;
}

}  // namespace terrane::shard
