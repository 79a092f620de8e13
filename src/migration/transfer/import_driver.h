// Imports one copy, on the leader of the target shard. It copies segments, then follows the source's oplog.
// Verification and K run between two batches of the oplog. All progress is in the shard's log and state, so the driver
// of a new leader continues from there.
//
//   copying     SegmentPipeline fetches and builds segments; this thread proposes an IngestSegment for each
//               or, for a tiny chunk, one ImportBatch. A pause stops this and the verification, but not the following
//   following   ImportTail, one batch at a time
//   tasks       work that others run between two batches: verification, repairs, K
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/rate_limiter.h"
#include "migration/transfer/background.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_segments.h"
#include "migration/transfer/import_source.h"
#include "migration/transfer/import_tail.h"
#include "migration/transfer/verify_driver.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. A thread inside does the work.
class ImportDriver {
 public:
  struct Options {
    int64_t segment_bytes = 32 << 20;
    int streams = ThreadsOfOneJob();  // of one move
    int64_t verify_range_bytes = 8 << 20;
    std::chrono::milliseconds poll_wait{500};
    // Segments wait for compaction while level 0 of the store has more files than this; otherwise it fills up (trap
    // T38).
    uint64_t level0_limit = 12;
    // How long this import pauses while another chunk of this shard is being switched. Limited, because a fence stays
    // closed as long as the metadata service is away.
    std::chrono::milliseconds give_way{2000};
  };

  // `completing` is shared by all imports of a shard.
  ImportDriver(ImportHost host, std::unique_ptr<ImportSource> source, CopyId copy, const MoveRef& move,
               const Options& options, std::shared_ptr<std::atomic<int>> completing, terrane::v1::ImportStep step = {});
  // Waits for the log entry that is being proposed.
  ~ImportDriver();

  // Tells the thread to end. Does not block.
  void BeginStop();
  // The same, but only if the driver works for this attempt of the move or an older one. Returns whether it does.
  bool BeginStopOf(const MoveRef& move);
  // The thread has ended, so the destructor will not wait.
  bool ended() const;

  // Takes over the coordinator's latest step. A later attempt continues with the same copy.
  void Renew(const MoveRef& move, std::vector<std::string> endpoints);
  // Takes over the pace, and whether to stand by and to mirror reads.
  void Adjust(const terrane::v1::ImportStep& step);
  terrane::v1::ImportStatus Status() const;

  // Starts the verification if this attempt has none, or again with `restart`. Returns its progress. It counts as done only
  // when the shard also has the chunk's old versions.
  terrane::v1::VerifyStatus Verify(bool restart);

  // Applies everything up to F, then K. Blocks. May be repeated.
  absl::StatusOr<EntryResult> Complete(const terrane::v1::CompleteStep& step, std::chrono::nanoseconds timeout);

 private:
  static constexpr std::string_view kFullPace = "as fast as the shards allow";

  struct Task {
    std::function<absl::Status(ImportTail&)> run;
    std::function<void(absl::Status)> done;
  };

  void Run();
  absl::Status Step(const MoveRef& move);
  absl::Status Copy(const OwnedChunk& chunk);
  // Applies the next part of the source's oplog.
  absl::Status Follow(const OwnedChunk& chunk, const MoveRef& move);
  absl::Status Mirror(const OwnedChunk& chunk, const MoveRef& move);
  // On the threads that fetch segments. Counts the bytes, and waits if the pace asks for it.
  void Received(const terrane::v1::SegmentBatch& batch, int64_t bytes);
  terrane::v1::MovePace Pace() const;
  bool Stopping() const;
  absl::Status IngestSegment(const ReadySegment& segment, const MoveRef& move);
  absl::Status StoreSegment(const ReadySegment& segment, const MoveRef& move);
  // Below this size, the chunk goes through the log instead of files. 0: it must not.
  int64_t TinyBytes(const OwnedChunk& chunk) const;
  absl::Status WaitForCompaction();
  // Pauses this import between F and the commit of another chunk's switch. Otherwise K, and the answers to refused
  // writes, would wait in the log until this import's entries are applied.
  absl::Status GiveWay();
  // Also returns for a task, and when stopping.
  void AwaitResume();
  // Runs the next waiting task, if any. Returns whether there was one.
  bool RunTasks();
  void FailTasks(const absl::Status& status);
  void Post(std::function<absl::Status(ImportTail&)> run, std::function<void(absl::Status)> done);
  // Waits until there is a task, or the time is over. Returns false when stopping.
  bool Rest(std::chrono::milliseconds time);
  // Requires mutex_.
  void SetError(const absl::Status& status);
  // Waits for a task, or an attempt other than `move`. Returns false when stopping.
  bool AwaitOther(const MoveRef& move);
  // Returns false if the move did not have to wait for the others of its batch.
  bool AwaitTurn();
  // Whether the shard's record still asks for this import by this attempt.
  absl::Status Wanted(const MoveRef& move) const;
  MoveRef Move() const;

  const ImportHost host_;
  const std::unique_ptr<ImportSource> source_;
  const CopyId copy_;
  const Options options_;
  const std::shared_ptr<std::atomic<int>> completing_;  // number of running Complete calls in this shard

  // Used only by the thread:
  ImportTail tail_;
  bool tail_valid_ = false;
  MoveRef tail_move_;
  MonotonicTime next_mirror_{0};

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  MoveRef move_;
  bool stopping_ = false;
  bool ended_ = false;
  std::deque<Task> tasks_;
  SegmentPipeline* pipeline_ = nullptr;  // set while copying
  terrane::v1::ImportStatus status_;     // only what the shard's record does not contain
  terrane::v1::ImportStep step_;         // the coordinator's latest one
  RateLimiter limiter_{kMoveBurst};      // for the limit of this move
  int64_t unstored_bytes_ = 0;           // received, and not yet in the shard's record
  int64_t failed_at_bytes_ = 0;          // the most unstored bytes at a failure since the last stored segment
  int64_t recent_bytes_ = 0;             // received since recent_since_
  MonotonicTime recent_since_{0};
  std::unique_ptr<VerifyRun> verify_;
  std::mutex verify_start_;        // held by the caller of Verify; taken before mutex_
  bool has_old_versions_ = false;  // under verify_start_
  std::thread thread_;
};

}  // namespace terrane::shard
