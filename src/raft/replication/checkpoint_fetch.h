// Fetches a checkpoint from the peers. Continues over several streams, and with other peers if necessary.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "raft/replication/checkpoint_sink.h"
#include "raft/replication/file_system.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

// Use it from one thread at a time. Data that a call has fetched stays, and the next call continues from there, also in
// a later process.
class CheckpointFetch {
 public:
  struct Options {
    Transport* transport = nullptr;
    FileSystem* file_system = nullptr;
    Clock* clock = Clock::System();
    std::filesystem::path directory;  // created and emptied as needed
    uint64_t disk_reserve_bytes = 0;  // is kept free; 0: DefaultDiskReserve
    bool needs_room_twice = false;    // because the files will be copied
    // If a peer that has sent data no longer answers, it is waited for at least this long before another peer is asked.
    // The more it has sent, the longer.
    std::chrono::milliseconds patience{10'000};
  };
  // Reads what an earlier process has fetched.
  explicit CheckpointFetch(Options options);

  // Returns a checkpoint at `at_least` or later from the first of `peers` that has one. It is in the directory,
  // complete, checked and synced. A broken stream is continued at once. If that fails, returns the reason; the next
  // call continues there, because the peer may come back. Blocks. Errors:
  //   kResourceExhausted   the disk has no room for it; the message names the disk, its free space and the space needed
  //   kCancelled           soon after `*cancelled` became true
  absl::StatusOr<Checkpoint> Run(Position at_least, const std::vector<ReplicaId>& peers,
                                 const std::atomic<bool>* cancelled);
  // Removes what was fetched.
  absl::Status Discard() { return sink_.Discard(); }

  // Thread-safe.
  CheckpointSink::Progress progress() const { return sink_.progress(); }

 private:
  absl::Status FetchFrom(ReplicaId peer, Position at_least, const std::atomic<bool>* cancelled);
  absl::Status CheckSpace(uint64_t bytes) const;

  const Options options_;
  CheckpointSink sink_;
  MonotonicTime heard_;  // when data last arrived, or this object was made
};

}  // namespace terrane::replication
