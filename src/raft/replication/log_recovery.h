// Reads log/ at start and finds its end. Tells an interrupted write from damage: cutting off damage would lose
// acknowledged entries (trap T49), and refusing a power cut would keep the replica from starting (trap T72).
#pragma once

#include <cstdint>
#include <deque>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/replication/file_system.h"
#include "raft/replication/log_format.h"
#include "raft/replication/log_outline.h"

namespace terrane::replication {

// "segment-0000000007.log"
std::string SegmentFileName(uint64_t segment);

// Sets `undercut` for the segments that a truncation to `point` affects.
void MarkUndercut(std::deque<LogSegment>* segments, LogPoint point);

struct RecoveredLog {
  LogHardState hard_state;
  LogPoint base;                   // the last entry before the log; {0, 0} if the log was never cut
  std::string base_configuration;  // members as of `base`
  LogOutline outline;              // of all entries after `base`
  std::deque<LogEntry> entries;    // the newest ones, up to last(), without a gap
  LogPoint last() const { return outline.last(); }
  std::string_view LastConfiguration() const;

  // Where writing continues:
  std::deque<LogSegment> segments;  // in use, oldest first; never empty
  // Size of the index, if it is sound and has exactly the full segments, and perhaps earlier ones. Otherwise write it anew.
  std::optional<uint64_t> index_bytes;
  uint64_t next_number = 0;
  uint32_t chain = 0;
  uint64_t offset = 0;  // in the last segment
  // What the caller must do before it writes, because RecoverLog only reads:
  uint64_t torn_bytes = 0;  // an interrupted batch in the last segment, from `offset` on: fill it with zeros
  // The file of this segment exists but is not in use: fill its first sector with zeros, or remove the file.
  std::optional<uint64_t> unbegun;
  std::vector<std::string> leftovers;  // remove these files
};

// Full segments that the index describes are not read if all their entries are at or before `applied`, or if many
// segments follow. kDataLoss: the log is damaged; the message names file and offset. kFailedPrecondition: it has a newer
// format, or belongs to another directory.
absl::StatusOr<RecoveredLog> RecoverLog(FileSystem* file_system, const std::filesystem::path& directory,
                                        uint64_t incarnation, Position applied = Position(UINT64_MAX));

// Returns the entries that a segment leaves after its own truncations. `written` is where its synced batches end; 0: it
// is full. Errors as above, and kNotFound.
absl::StatusOr<std::deque<LogEntry>> ReadSegmentEntries(FileSystem* file_system, const std::filesystem::path& directory,
                                                        uint64_t id, uint64_t written);

}  // namespace terrane::replication
