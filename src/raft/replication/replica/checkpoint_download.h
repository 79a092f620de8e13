// The checkpoint that this replica fetches: the leader's offer, the running fetch, and its result. CheckpointInstaller
// decides when to fetch one and what to do with it.
#pragma once

#include <filesystem>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/replication/checkpoint_fetcher.h"
#include "raft/replication/replica/inbox.h"
#include "raft/replication/replica/shared_core.h"

namespace terrane::replication {

// Why a replica that has got an offer needs a checkpoint.
inline constexpr std::string_view kBehindTheLog = "the log no longer has the entries that it lacks";

class CheckpointDownload : private ReplicaPart {
 public:
  // The files go to `directory`. The end of a fetch wakes the loop.
  CheckpointDownload(SharedCore* shared, std::filesystem::path directory, Inbox* inbox);

  // Keeps an InstallSnapshot message as the offer if the core wants it. Otherwise the core answers it.
  void StepOfferLocked(raft::Message message, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // The leader's last offer, until the log has that position.
  const std::optional<raft::Message>& offer() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return offer_; }
  // Forgets an offer that this replica no longer needs.
  void ExpireOfferLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // There must be an offer.
  raft::Message TakeOfferLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    return *std::exchange(offer_, std::nullopt);
  }

  // The fetcher's thread fetches or removes files. Neither StartLocked nor DiscardLocked may be called then.
  bool IsBusyLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return busy_; }
  // It is not busy, and the pause after the last attempt is over.
  bool MayStartLocked(MonotonicTime now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    return !busy_ && now >= next_fetch_;
  }
  // Returns true, once, if the last fetch has failed for lack of room.
  bool TakeNoRoomLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return std::exchange(no_room_, false); }
  void StartLocked(Position at_least) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // The checkpoint, once it is complete.
  const std::optional<Checkpoint>& fetched() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return fetched_; }
  // Removes what was fetched, in the background.
  void DiscardLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // checkpoint_fetcher.h explains these.
  CheckpointSink::Progress ProgressLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return fetcher_.progress(); }
  void WatchLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { fetcher_.Watch(now); }
  void NoteOutcomeLocked(const absl::Status& status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    fetcher_.NoteOutcome(status);
  }
  void DescribeLocked(v1::WholeCopy* copy) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { fetcher_.Describe(copy); }
  // This only sets an atomic flag, so it needs no lock.
  void Cancel() ABSL_NO_THREAD_SAFETY_ANALYSIS { fetcher_.Cancel(); }
  // This waits for a thread that takes the lock, so it cannot hold it. No other thread starts work once the replica has halted.
  void Stop() ABSL_NO_THREAD_SAFETY_ANALYSIS { fetcher_.Stop(); }

 private:
  std::vector<ReplicaId> PeersLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Called on the fetcher's thread.
  void OnFetched(absl::StatusOr<Checkpoint> checkpoint);

  Inbox& inbox_;

  std::optional<raft::Message> offer_ ABSL_GUARDED_BY(mutex());
  std::optional<Checkpoint> fetched_ ABSL_GUARDED_BY(mutex());
  bool busy_ ABSL_GUARDED_BY(mutex()) = false;
  bool no_room_ ABSL_GUARDED_BY(mutex()) = false;
  MonotonicTime next_fetch_ ABSL_GUARDED_BY(mutex()){0};
  CheckpointFetcher fetcher_ ABSL_GUARDED_BY(mutex());
};

}  // namespace terrane::replication
