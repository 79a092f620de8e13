// Writes the files in log/, and reads entries back: batches, in segments of a fixed size. docs/internals/data-layout.md describes the format;
// log_recovery.h reads it.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/replication/file_system.h"
#include "raft/replication/log_format.h"
#include "raft/replication/log_recovery.h"

namespace terrane::replication {

class SegmentAllocator;

// Which of the oldest segments to remove.
struct CutWish {
  Position durable;         // no entry after it is removed
  uint64_t keep_bytes = 0;  // at least the newest so many bytes stay
  // Entries after `needed` stay too, as far as the log is no larger than `needed_bytes` then.
  Position needed;
  uint64_t needed_bytes = 0;
  size_t most_segments = SIZE_MAX;  // to remove at once, if the log can begin after them
  uint64_t damaged_segment = 0;     // for this one and earlier ones, only `durable` counts
};

// Where an entry is on disk.
struct LogPlace {
  uint64_t segment = 0;
  uint64_t written = 0;  // where its batches end; 0: it is full
  Position last;         // later entries are in other segments
};

// Use it from one thread at a time, except where a function says otherwise. Every call blocks on the disk. After the first error all calls return that error
// and do not use the disk again. A failed sync is not repeated, because it could succeed although the data is lost
// (trap T50).
class LogFile {
 public:
  struct Options {
    uint64_t segment_bytes = 8 << 20;  // of a new segment; larger if a batch needs it
    uint64_t incarnation = 0;          // of the directory
    Position applied;                  // Open need not read the entries up to here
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

  // Removes the oldest segments. Does not use the disk if there are none to remove. Durable on return. Returns the new
  // base().
  absl::StatusOr<LogPoint> Cut(const CutWish& wish);

  // Replaces the whole log by an empty one after `base`, and keeps the hard state. For a replica that has got the state
  // up to `base` from a peer. Durable and atomic.
  absl::Status Reset(LogPoint base, std::string configuration);

  // Sets the members as of last(), for the header of the next segment. Call it after Open, and after an Append that
  // changes the members.
  void SetConfiguration(std::string configuration) { configuration_ = std::move(configuration); }

  // These three are thread-safe, also during a write.
  // nullopt: the entry is not synced, or no longer in the log.
  std::optional<LogPlace> Find(Position position) const;
  // The first segment after `id`; nullopt: there is none.
  std::optional<LogPlace> SegmentAfter(uint64_t id) const;
  // Returns the entries of that segment from `from` on, up to `to` at most. kDataLoss: it is damaged. kNotFound: it was
  // removed meanwhile.
  absl::StatusOr<std::vector<LogEntry>> Read(const LogPlace& place, Position from, Position to) const;

  // The last entry before the log.
  LogPoint base() const { return segments_.front().begins_after; }
  LogPoint last() const { return last_; }
  // Total size of the segments in use.
  uint64_t bytes() const { return bytes_; }
  // The same for all segments that were in use since Open.
  uint64_t bytes_begun() const { return bytes_begun_; }
  size_t segments() const { return segments_.size(); }
  uint64_t bytes_written() const { return bytes_written_; }

 private:
  LogFile(FileSystem* file_system, std::filesystem::path directory, Options options);

  absl::Status AppendBatch(LogBatch batch);
  absl::Status WriteBatch(const EncodedBatch& encoded);
  // Closes the current segment and continues in a new one with room for `bytes`.
  absl::Status Roll(uint64_t bytes, uint64_t first_segment, LogPoint last);
  // Writes the header, and makes that segment file_.
  absl::StatusOr<LogSegment> Begin(uint64_t id, uint64_t bytes, SegmentHeader header);
  void Use(LogSegment segment);
  absl::Status RemoveBefore(uint64_t first_segment);
  size_t RemovableSegments(const CutWish& wish) const;
  absl::Status AddToIndex(const LogSegment& segment);
  absl::Status WriteIndex();
  absl::Status Guard(absl::Status status);

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  const Options options_;
  std::unique_ptr<SegmentAllocator> allocator_;

  absl::Status broken_;  // the first error
  // Other threads read segments_ and written_ under this mutex. It is not held during I/O.
  mutable std::mutex mutex_;
  std::deque<LogSegment> segments_;  // oldest first; the last one is being written; never empty
  uint64_t written_ = 0;             // where the synced batches of segments_.back() end
  std::unique_ptr<File> file_;       // the file of segments_.back()
  uint64_t offset_ = 0;              // where the next batch begins; a batch that ends the segment always fits
  uint64_t bytes_ = 0;
  uint64_t bytes_begun_ = 0;
  uint64_t index_bytes_ = 0;
  uint64_t next_number_ = 1;
  uint32_t chain_ = 0;
  LogHardState hard_state_;
  LogPoint last_;
  std::string configuration_;
  uint64_t bytes_written_ = 0;
};

}  // namespace terrane::replication
