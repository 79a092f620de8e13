// Removes what a shard no longer needs: old oplog entries, and retry records that have expired or ended.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "shard/core.h"
#include "shard/jobs/aging_time.h"
#include "shard/transaction/doubts.h"

namespace terrane::shard {

struct RetentionOptions {
  std::chrono::milliseconds oplog_age{std::chrono::hours(1)};
  uint64_t oplog_bytes = 1 << 30;
  // Each trim writes a record to the store, so it waits until there is enough to remove, by either measure.
  uint64_t trim_at_least = 1000;  // positions
  double trim_at_least_bytes = 64 << 20;
  // How many retry records of a chunk are read in one step, and how many bytes of them.
  size_t retries_per_step = 20000;
  size_t retry_bytes_per_step = 64 << 20;
  // A chunk with fewer retry records is not searched for those that their sessions have ended.
  int64_t least_retries_to_end = 256;
  // Whether the wall time may decide which oplog entries are too old. Null: always.
  std::function<bool()> clock_is_sure = nullptr;
  // A backup still needs the entries after this time. Null or 0: there is no such backup.
  std::function<WallTime()> archived_until = nullptr;
};

// Use it from one thread. It reads from the disk and, for retry records, waits for the log.
class Retention {
 public:
  Retention(const Core* core, RetentionOptions options) : core_(core), options_(std::move(options)) {}

  // Lets the applier remove oplog entries that are too old, exceed the allowed size or fill the disk. Entries that a
  // pin needs stay. Those that a backup needs may take a fifth of the disk, and never more than they leave free.
  void TrimOplog();

  // Reads the next retry records of the chunks that this shard owns, and logs the removal of those that have expired at
  // `now`. `now` must have been compared with other clocks, so that a wrong clock removes nothing (trap T44). Only the
  // leader of the owner does this; the target of a move gets the removals through the oplog (trap T23: two copies must
  // not expire records on their own). Returns how many were removed. Cheap for chunks in which nothing can have
  // expired. The outcome of a transaction stays while another shard may need it. From feature level 21 on, it also removes the
  // records that their sessions have ended, and the marks that have expired.
  size_t ExpireRetries(WallTime now);
  // Whether the last ExpireRetries stopped in the middle of a chunk. Then call it again at once: each write leaves a
  // record, so under many writes single steps would never catch up.
  bool HasMoreToExpire() const;

 private:
  // Where the search in a chunk's records stands. It goes through them again and again.
  struct Walk {
    std::string resume;       // position of the next record to read (PlaceOf); "": from the beginning
    int64_t next_ms = 0;      // wall clock: nothing expires before this time
    int64_t began_ms = 0;     // this round
    int64_t earliest_ms = 0;  // when the first of the records expires that this round has kept
    int64_t kept = 0;         // this field and the next: records in this round
    int64_t removed = 0;
  };

  // When a chunk is searched for ended records again: after a pause, or when its records have doubled. The pause grows while the
  // searches find little.
  struct Ending {
    int64_t pause_ms = 0;
    int64_t next_ms = 0;
    int64_t kept = 0;  // by the last round
  };
  using ChunkName = std::pair<CopyId, std::string>;  // with range.min

  // So many records have ended. If that pays, the chunks of the collection are searched at once.
  void EndPauses(CollectionId collection, int64_t ended);
  bool MayHaveEnded(const OwnedChunk& chunk, const Ending& ending, int64_t now_ms) const;
  void EndRound(int64_t now_ms, const Walk& walk, Ending* ending) const;
  void ExpireMarks(int64_t now_ms);
  size_t ExpireIn(const OwnedChunk& chunk, int64_t now_ms, NeededOutcomes* outcomes);
  size_t Remove(const OwnedChunk& chunk, int64_t now_ms, terrane::v1::ExpireRetries* found, size_t count);

  const Core* const core_;
  const RetentionOptions options_;
  AgingTime oplog_time_{options_.oplog_age};
  AgingTime retry_time_{core_->retry_lifetime};
  Position applied_;  // at the last TrimOplog
  std::map<ChunkName, Walk> walks_;
  std::map<ChunkName, Ending> endings_;
  int64_t next_marks_ms_ = 0;  // wall clock
};

// Returns the position of the cursor's record, for use as the minimum of a range that begins with this record. Records
// are ordered by shard key, id, session and statement, written one after the other (RetryCursor). The shard key alone
// is not enough: if it has more records than a step reads, every step would begin with the same ones.
std::string PlaceOfRetry(const storage::RetryCursor& cursor);

}  // namespace terrane::shard
