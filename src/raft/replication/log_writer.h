// The thread that writes the log. Everything that waits is stored with one write and one sync.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "raft/replication/log_file.h"
#include "raft/types.h"

namespace terrane::replication {

// What a Ready of the Raft core wants stored.
struct PersistJob {
  uint64_t sequence = 0;
  std::optional<raft::SnapshotReference> snapshot;  // replaces everything; its data is at `address`, if it has one
  std::optional<LogPoint> truncate_to;
  std::vector<raft::Entry> entries;
  std::optional<raft::HardState> hard_state;
  std::optional<std::string> configuration;  // members after this job, if they have changed
  std::vector<raft::Message> messages;       // to send when the whole job is synced
};

// Thread-safe.
class LogWriter {
 public:
  struct Callbacks {
    // Replaces the state machine by the checkpoint, or notes that it lacks one. Returns when that is durable.
    std::function<absl::Status(const raft::SnapshotReference&)> install;
    // Called after the log was reset too.
    std::function<absl::Status(const raft::SnapshotReference&)> installed;
    // Everything up to `sequence` is synced. `messages` are those of the jobs, in order.
    std::function<void(uint64_t sequence, std::vector<raft::Message> messages)> synced;
    // Called for the first error. Nothing is written after it.
    std::function<void(absl::Status)> failed;
    // See CallAfter.
    std::function<void()> pause_ended = nullptr;
  };

  LogWriter(std::unique_ptr<LogFile> file, Clock* clock, uint64_t max_batch_bytes, Callbacks callbacks);
  ~LogWriter();

  // Nothing is written before this call.
  void Start();
  // Adds a job. Call it in the order of sequences.
  void Push(PersistJob job);
  // Calls LogFile::Cut, at the latest after the next write, however many jobs wait. `done` is called on the writer's
  // thread, or on the thread that calls Stop.
  void Cut(CutWish wish, std::function<void(absl::StatusOr<LogPoint> base)> done);
  // Writes an empty batch unless something else is written first, so that Delay() is known without traffic too.
  void Probe();
  // Calls `pause_ended` after this time, or after the write that is running then. A later call replaces this one. Call it
  // from a callback.
  void CallAfter(std::chrono::nanoseconds pause) { pause_ends_ = std::chrono::steady_clock::now() + pause; }
  // Ends after the current write. Waiting jobs are dropped, and waiting cuts get kUnavailable. Do not call it from a
  // callback.
  void Stop();

  // For its thread-safe functions.
  const LogFile& file() const { return *file_; }
  // When the current write began; 0: none is running.
  MonotonicTime write_began() const { return MonotonicTime(write_began_.load()); }
  // How long the last write took, or the current one has taken if that is longer.
  MonotonicTime Delay(MonotonicTime now) const;
  // Size of the entries that were added but not written.
  uint64_t queued_bytes() const { return queued_bytes_; }
  uint64_t batches() const { return batches_; }
  uint64_t entries() const { return entries_; }
  uint64_t bytes_written() const { return bytes_written_; }
  uint64_t file_bytes() const { return file_bytes_; }
  uint64_t bytes_begun() const { return bytes_begun_; }
  uint64_t segments() const { return segments_; }
  std::chrono::nanoseconds last_sync() const { return std::chrono::nanoseconds(last_sync_.load()); }

 private:
  struct CutRequest {
    CutWish wish;
    std::function<void(absl::StatusOr<LogPoint>)> done;
  };

  void Run();
  // Takes as many jobs as fit into a batch. A snapshot or truncation begins a new batch.
  std::vector<PersistJob> TakeJobs();
  absl::Status Write(std::vector<PersistJob> jobs);
  absl::Status Append(LogBatch batch);
  void NoteFile();

  const std::unique_ptr<LogFile> file_;  // used only on the writer's thread after Start
  Clock* const clock_;
  const uint64_t max_batch_bytes_;
  const Callbacks callbacks_;

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<PersistJob> jobs_;
  std::deque<CutRequest> cuts_;
  bool probe_ = false;
  bool stop_ = false;
  std::optional<std::chrono::steady_clock::time_point> pause_ends_;  // only for the thread

  std::atomic<int64_t> write_began_{0};
  std::atomic<uint64_t> queued_bytes_{0};
  std::atomic<uint64_t> batches_{0}, entries_{0}, bytes_written_{0}, file_bytes_{0}, bytes_begun_{0}, segments_{0};
  std::atomic<int64_t> last_sync_{0};
  std::thread thread_;
};

}  // namespace terrane::replication
