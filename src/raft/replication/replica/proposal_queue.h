// A replica's proposals, from their arrival until they are committed.
//
// Proposals that arrive during a write of the log wait, and the next write takes them together (gathering.h). Once the
// core has them, they are pending. The apply thread gives all answers.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/early_answers.h"
#include "raft/replication/gathering.h"
#include "raft/replication/log_writer.h"
#include "raft/replication/replica/shared_core.h"

namespace terrane::replication {

class ProposalQueue : private ReplicaPart {
 public:
  using Done = std::function<void(ProposeResult)>;

  ProposalQueue(SharedCore* shared, EarlyAnswers* early_answers, ApplyThread* apply, LogWriter* writer)
      : ReplicaPart(shared), early_answers_(*early_answers), apply_(*apply), writer_(*writer) {}

  // Lets the proposal wait, or refuses it if it exceeds a limit. Returns true if the caller must drive the core now.
  bool AddLocked(Term term, std::string&& data, Done&& done, ReplicatedLog::Early&& early)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Answers with kNotInLog.
  void RefuseLocked(Done done, Term term, absl::Status status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // The caller has put the last entry of the log there by itself.
  void AddPendingLocked(PendingProposal proposal) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    pending_.push_back(std::move(proposal));
  }
  bool HasWaitingLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return !waiting_.empty(); }

  // Gives waiting proposals to the core, at most one batch, unless they must wait longer.
  void FeedLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // The writer has got the job with this sequence, or has finished it.
  void NoteHandedLocked(uint64_t sequence) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { handed_sequence_ = sequence; }
  void NotePersistedLocked(uint64_t sequence) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { persisted_sequence_ = sequence; }
  // Decides after a write whether proposals collect for a pause. Call it on the writer's thread.
  void GatherLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void EndPauseLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { gathering_.End(); }
  // Measures how long a commit takes.
  void NoteCommitLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    gathering_.NoteCommitted(core_.commit(), now);
  }

  // Adds the early answers of proposals that are synced but not committed. Only a leader calls it.
  void TellSyncedLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Removes the proposals up to the last of these committed entries, and adds their early answers.
  std::vector<PendingProposal> TakeCommittedLocked(const std::vector<raft::Entry>& committed)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Answers the pending proposals with kUnknown, because the leadership has ended.
  void AbandonPendingLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void RefuseWaitingLocked(const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // The size of unanswered proposals, including those that the apply thread has.
  uint64_t unanswered_bytes() const { return unanswered_bytes_; }

 private:
  struct Waiting {
    Term term;
    std::string data;
    Done done;
    ReplicatedLog::Early early;
  };

  void TellLocked(PendingProposal* proposal) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  EarlyAnswers& early_answers_;
  ApplyThread& apply_;
  LogWriter& writer_;

  std::deque<Waiting> waiting_ ABSL_GUARDED_BY(mutex());
  std::atomic<uint64_t> unanswered_bytes_{0};
  // These are sorted by position, and all have the term in which this replica leads.
  std::deque<PendingProposal> pending_ ABSL_GUARDED_BY(mutex());
  size_t want_synced_ ABSL_GUARDED_BY(mutex()) = 0;  // how many of pending_ have Early::when_synced
  // A write is running while these two differ.
  uint64_t handed_sequence_ ABSL_GUARDED_BY(mutex()) = 0;
  uint64_t persisted_sequence_ ABSL_GUARDED_BY(mutex()) = 0;
  Gathering gathering_ ABSL_GUARDED_BY(mutex());
  uint64_t gathered_after_ ABSL_GUARDED_BY(mutex()) = 0;  // LogWriter::entries at the last GatherLocked
};

}  // namespace terrane::replication
