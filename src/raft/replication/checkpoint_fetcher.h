// Fetches checkpoints on its own thread, one at a time.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "raft/replication/checkpoint_fetch.h"
#include "raft/replication/identity.h"

namespace terrane::replication {

// Not thread-safe: the caller holds its own mutex, and starts new work only after `done` was called for the last.
class CheckpointFetcher {
 public:
  CheckpointFetcher(CheckpointFetch::Options options, Identity identity)
      : identity_(std::move(identity)), clock_(options.clock), fetch_(std::move(options)) {}
  ~CheckpointFetcher() { Stop(); }

  // Fetches as CheckpointFetch::Run does. Calls `done` once, on the fetcher's thread.
  void Start(Position at_least, std::vector<ReplicaId> peers, std::function<void(absl::StatusOr<Checkpoint>)> done);
  // Removes what was fetched, which may be as large as the store. Calls `done` on the fetcher's thread.
  void Discard(std::function<void()> done);
  // Ends the current fetch early. Does not wait.
  void Cancel() { cancelled_ = true; }
  // Cancels and waits for the thread. May be called twice.
  void Stop();

  // Notes how a fetch has ended. Fetches are repeated several times a second, so the same error is logged only once a minute.
  void NoteOutcome(const absl::Status& status);
  // Call it several times a second while a copy is wanted. Logs each new sender, and measures the rate.
  void Watch(MonotonicTime now);
  CheckpointSink::Progress progress() const { return fetch_.progress(); }
  void Describe(v1::WholeCopy* copy) const;

 private:
  struct Complaint {
    absl::StatusCode code;
    MonotonicTime at;
  };
  void Run(std::function<void()> work);

  const Identity identity_;
  Clock* const clock_;
  CheckpointFetch fetch_;  // used on the fetcher's thread only, except for its progress
  std::atomic<bool> cancelled_{false};
  std::optional<Complaint> complaint_;  // the last logged failure; unset after a success
  absl::Status outcome_;                // of the last fetch; OK again when data arrives
  std::pair<ReplicaId, LogPoint> logged_;
  MonotonicTime measured_at_{0};
  uint64_t measured_bytes_ = 0;
  double bytes_per_second_ = 0;
  std::thread thread_;
};

}  // namespace terrane::replication
