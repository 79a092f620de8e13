// Proves that source and target have the same data on disk, and copies again what differs.
//
// The verification runs in rounds. A round goes through the chunk in parts (Options::part_bytes):
//   1. The source takes a snapshot at a position S of its choice and hashes the part in sub-ranges.
//   2. The target applies the source's oplog up to exactly S and takes its own snapshot there. While it continues
//      to follow the oplog, it hashes the same sub-ranges. So both sides are compared by content, not by counts
//      (trap T29), and as of the same moment (trap T30).
//   3. After the last part, sub-ranges that differ are copied again, through the log, and another round follows.
//
// If a call fails, the next one continues after the last sub-range that was compared, with new snapshots and perhaps
// another replica of the source (trap T31). So a chunk of any size can be verified, and no snapshot lasts for hours.
//
// What the last round proves, although each part has a position of its own:
//   a. Each sub-range was equal on both disks, at the position of its part.
//   b. At the last position, the target's disk equals its running digest. LongScan carries the digest of the parts that
//      were read before to that position.
//   c. At the last position, the target's disk also equals the source's running digest.
// Both sides make the same changes after the position of a part. So, from (a) and (b), the source's disk has the same
// digest as the target's at the last position, and from (c) it equals the source's running digest. This is as much as
// one snapshot of the whole chunk would prove. From then on the running digests can be compared, as K does.
//
// What it misses: damage that strikes a record after its part was read. One snapshot would miss that as well. If such a
// record changes later, the damage enters a running digest (trap T65), and (b), (c) or K finds it.
//
// A source of an older version sends everything that is left from one snapshot, and does not report its running digest.
// Then (c) is missing unless one call hashed the whole chunk. K makes up for it: it refuses a copy whose running digest
// is not that of the source.
//
// If only the target's running digest is wrong, it is corrected to the scanned value (Recertify). If the target has
// other voters, and the leader's scan differs from its running digest, then the leader's own disk is damaged. The
// verification then ends with an error that says so, and repairs nothing, because a repair would falsify the other
// voters' digests. Finally every other voter of the target hashes its own copy (peer_audit.h); a damaged one also ends
// the verification with an error that names it.
//
// A standby that equals both running digests is right. If the source's disk differs from it, nothing is copied again.
//
// A new leader of the target begins again, because its own disk was not compared. So does a round after a pause of the
// move, which must not keep a snapshot.
//
// Memory: one digest for each differing range, and what LongScan needs.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_source.h"
#include "migration/transfer/import_tail.h"
#include "migration/transfer/long_scan.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Works on a thread of its own, which has low priority. Thread-safe.
class VerifyRun {
 public:
  struct Options {
    MoveRef move;
    CopyId copy;
    int64_t range_bytes = 8 << 20;
    int64_t part_bytes = 32 * range_bytes;        // compared as of one position
    std::function<terrane::v1::MovePace()> pace;  // null: there is none
  };
  // Runs `run` on the import's thread, between two batches of the oplog. Always calls `done`, even if `run` cannot be
  // run.
  using Post =
      std::function<void(std::function<absl::Status(ImportTail&)> run, std::function<void(absl::Status)> done)>;

  // If source and target still differ after this many rounds, the verification fails.
  static constexpr int kMaxRounds = 5;
  // Whether the error may pass by itself, so that another try is worthwhile.
  static bool IsPassing(const absl::Status& status);

  // `host` and `source` must outlive this object.
  VerifyRun(const ImportHost* host, ImportSource* source, const Options& options, Post post);
  // Ends the verification and waits for it.
  ~VerifyRun();

  // Does not block.
  void Cancel();
  const MoveRef& move() const { return options_.move; }
  // done and equal: source and target were the same at S, on disk and in their running digests. done and not equal:
  // `error` says why; the source continues to serve. Not done: `error` is the last failure; another try follows.
  terrane::v1::VerifyStatus Status() const;

 private:
  class Meeting;
  // Survives failures that pass, so that the next try continues.
  struct Round {
    LongScan scan;
    std::deque<KeyRange> different;  // not yet copied again
    bool repaired = false;           // a range is or was copied again, so another round must follow
    bool lost = false;               // the scan cannot continue
    std::optional<storage::ChunkDigest> source_running = {};  // at the position of the latest part
  };

  void Run();
  absl::Status Verify();
  absl::Status Compare(const OwnedChunk& chunk);
  // Compares the next part, up to the size that the source chooses. Begins at `round.scan.rest()`.
  absl::Status ComparePart(const OwnedChunk& chunk, Round* round);
  absl::Status BeginPart(Meeting* meeting, Position source, Round* round);
  absl::Status TakeDigest(const OwnedChunk& chunk, const terrane::v1::RangeDigest& theirs,
                          const std::optional<storage::ChunkDigest>& source_running, Round* round);
  absl::StatusOr<storage::ChunkDigest> Hash(const storage::ReadView& view, const KeyRange& part) const;
  std::shared_ptr<Meeting> Meet();
  // The running digest of the target's copy in the view of the scan.
  absl::StatusOr<storage::ChunkDigest> Running(const OwnedChunk& chunk, const Round& round) const;
  absl::Status MayMend(const storage::ChunkDigest& scanned, const storage::ChunkDigest& running) const;
  absl::Status AuditOthers(const OwnedChunk& chunk) const;
  absl::Status CheckWanted() const;
  absl::Status Repair(const OwnedChunk& chunk, const KeyRange& range);
  absl::Status Recertify(const OwnedChunk& chunk, const storage::ChunkDigest& difference);
  absl::StatusOr<OwnedChunk> Chunk() const;
  bool Cancelled() const;
  bool Paused() const { return options_.pace && options_.pace().paused(); }
  // Returns false if the verification was cancelled meanwhile.
  bool AwaitResume();

  const ImportHost* const host_;
  ImportSource* const source_;
  const Options options_;
  const Post post_;

  // Used only by the thread:
  std::optional<Round> round_;
  int rounds_ = 0;        // that found a difference
  int64_t part_bytes_;    // of the next part
  std::string remark_;    // reported as the error of a verification that has succeeded
  uint64_t audit_ = 0;    // number of the audit of the other voters; 0: source and target are still compared
  Position compared_at_;  // the audit must read this position or a later one

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool cancelled_ = false;
  terrane::v1::VerifyStatus status_;
  std::thread thread_;
};

}  // namespace terrane::shard
