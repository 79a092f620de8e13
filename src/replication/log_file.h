// Writes the files in log/: batches, in segments of a fixed size. docs/internals/data-layout.md describes the format;
// log_recovery.h reads it.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "replication/file_system.h"
#include "replication/log_format.h"
#include "replication/log_recovery.h"

namespace terrane::replication {

class SegmentAllocator;

// Use it from one thread at a time. Every call blocks on the disk. After the first error all calls return that error
// and do not use the disk again. A failed sync is not repeated, because it could succeed although the data is lost
// (trap T50).
class LogFile {
 public:
  struct Options {
    uint64_t segment_bytes = 8 << 20;  // of a new segment; larger if a batch needs it
    uint64_t incarnation = 0;          // of the directory
  };

  // Creates a log in `directory`, which is emptied first. The log contains `hard_state` and `entries`, which begin at
  // position 1. Durable on return.
  static absl::StatusOr<std::unique_ptr<LogFile>> Create(FileSystem* file_system, std::filesystem::path directory,
                                                         Options options, LogHardState hard_state,
                                                         const std::vector<LogEntryView>& entries);

  // Opens the existing log and returns its content in `recovered`. Removes an incomplete last batch, durably. The
  // caller must then set the configuration and append an empty batch: after that, older batches can no longer be taken
  // for an incomplete last one. Returns the errors of RecoverLog.
  static absl::StatusOr<std::unique_ptr<LogFile>> Open(FileSystem* file_system, std::filesystem::path directory,
                                                       Options options, RecoveredLog* recovered);
  ~LogFile();

  // Appends a batch with one write and one sync; three more syncs if a segment is full. Durable on return. REQUIRES:
  // the entries follow last() or truncate_to; truncate_to is in the log or is its base; first_segment and sealed_by are
  // not set.
  absl::Status Append(LogBatch batch);

  // Removes the oldest segments if all their entries are at or before `durable`, but keeps at least the newest
  // `keep_bytes` of the log. Durable on return. Returns the new base().
  absl::StatusOr<LogPoint> Cut(Position durable, uint64_t keep_bytes);

  // Replaces the whole log by an empty one after `base`, and keeps the hard state. For a replica that has got the state
  // up to `base` from a peer. Durable and atomic.
  absl::Status Reset(LogPoint base, std::string configuration);

  // Sets the members as of last(), for the header of the next segment. Call it after Open, and after an Append that
  // changes the members.
  void SetConfiguration(std::string configuration) { configuration_ = std::move(configuration); }

  // The last entry before the log.
  LogPoint base() const { return segments_.front().begins_after; }
  LogPoint last() const { return last_; }
  // Total size of the segments in use.
  uint64_t bytes() const;
  size_t segments() const { return segments_.size(); }
  uint64_t bytes_written() const { return bytes_written_; }

 private:
  LogFile(FileSystem* file_system, std::filesystem::path directory, Options options);

  absl::Status AppendBatch(LogBatch batch);
  absl::Status WriteBatch(const EncodedBatch& encoded);
  // Closes the current segment and continues in a new one with room for `bytes`.
  absl::Status Roll(uint64_t bytes, uint64_t first_segment, LogPoint last);
  absl::Status Begin(uint64_t id, uint64_t bytes, SegmentHeader header);
  absl::Status RemoveBefore(uint64_t first_segment);
  absl::Status Guard(absl::Status status);

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  const Options options_;
  std::unique_ptr<SegmentAllocator> allocator_;

  absl::Status broken_;               // the first error
  std::vector<LogSegment> segments_;  // oldest first; the last one is being written; never empty
  std::unique_ptr<File> file_;        // the file of segments_.back()
  uint64_t offset_ = 0;               // where the next batch begins; a batch that ends the segment always fits
  uint64_t next_number_ = 1;
  uint32_t chain_ = 0;
  LogHardState hard_state_;
  LogPoint last_;
  std::string configuration_;
  uint64_t bytes_written_ = 0;
};

}  // namespace terrane::replication
