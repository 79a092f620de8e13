#include "raft/replication/replica/proposal_queue.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "raft/replication/replica/refusals.h"

namespace terrane::replication {
namespace {

constexpr uint64_t kProposalCost = 256;  // of memory, in addition to the data

bool WantsSynced(const PendingProposal& proposal) {
  return proposal.early.when_synced && proposal.early.tell;
}

}  // namespace

bool ProposalQueue::AddLocked(Term term, std::string&& data, Done&& done, ReplicatedLog::Early&& early) {
  if (data.size() > options_.max_entry_bytes) {
    RefuseLocked(
        std::move(done), term,
        InvalidArgument("an entry of ", data.size(), " bytes exceeds the limit of ", options_.max_entry_bytes));
    return false;
  }
  const uint64_t cost = data.size() + kProposalCost;
  if (unanswered_bytes_ > 0 && unanswered_bytes_ + cost > options_.max_pending_bytes) {
    RefuseLocked(std::move(done), term,
                 Unavailable("proposals of ", unanswered_bytes_.load(),
                             " bytes wait to be applied: this replica takes no more for now"));
    return false;
  }
  unanswered_bytes_ += cost;
  auto answered = [this, cost, done = std::move(done)](ProposeResult answer) {
    unanswered_bytes_ -= cost;
    done(std::move(answer));
  };
  gathering_.NoteWaiting(data.size());
  waiting_.push_back({term, std::move(data), std::move(answered), std::move(early)});
  const bool is_due = handed_sequence_ == persisted_sequence_ && !gathering_.Holds(waiting_.size());
  return is_due || !core_.IsLeader();
}

void ProposalQueue::RefuseLocked(Done done, Term term, absl::Status status) {
  ProposeResult result;
  result.outcome = ProposeOutcome::kNotInLog;
  result.term = term;
  result.status = std::move(status);
  if (core_.leader() != ReplicaId()) result.leader = core_.leader();
  apply_.PushTask([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
}

void ProposalQueue::FeedLocked() {
  while (!waiting_.empty()) {
    if (core_.IsLeader() && handed_sequence_ != persisted_sequence_) return;  // the next write includes them
    if (core_.IsLeader() && gathering_.Holds(waiting_.size())) return;
    gathering_.End();  // also if the core refuses them, because no timer may be running
    const Term term = waiting_.front().term;
    std::vector<std::string> entries;
    std::vector<PendingProposal> proposals;
    uint64_t bytes = 0;
    while (!waiting_.empty() && waiting_.front().term == term && bytes < options_.max_batch_bytes) {
      bytes += waiting_.front().data.size();
      entries.push_back(std::move(waiting_.front().data));
      proposals.push_back({{}, term, std::move(waiting_.front().done), std::move(waiting_.front().early)});
      waiting_.pop_front();
    }
    raft::ProposeResult proposed = core_.Propose(term, std::move(entries));
    for (size_t i = 0; i < proposals.size(); ++i) {
      if (proposed.ok()) {
        proposals[i].position = Position(proposed.first.value() + i);
        if (WantsSynced(proposals[i])) ++want_synced_;
        pending_.push_back(std::move(proposals[i]));
      } else {
        RefuseLocked(std::move(proposals[i].done), term, Unavailable(ExplainRefusal(proposed.refusal)));
      }
    }
    if (proposed.ok()) return gathering_.NoteProposed(core_.last_index(), Now());
  }
}

void ProposalQueue::GatherLocked() {
  const uint64_t entries = writer_.entries();
  if (std::exchange(gathered_after_, entries) == entries || !core_.IsLeader()) return;
  const MonotonicTime pause = gathering_.Begin(waiting_.size() + pending_.size(), writer_.last_sync());
  if (gathering_.Holds(std::max<size_t>(waiting_.size(), 1))) {
    for (const Waiting& proposal : waiting_) gathering_.NoteWaiting(proposal.data.size());
    writer_.CallAfter(pause);
  }
}

void ProposalQueue::TellSyncedLocked() {
  if (want_synced_ == 0) return;
  const Position synced = core_.synced();
  for (PendingProposal& proposal : pending_) {
    if (proposal.position > synced) break;
    if (!WantsSynced(proposal)) continue;
    --want_synced_;
    TellLocked(&proposal);
  }
}

void ProposalQueue::TellLocked(PendingProposal* proposal) {
  early_answers_.Add(std::exchange(proposal->early.tell, nullptr));
  proposal->told = true;
}

std::vector<PendingProposal> ProposalQueue::TakeCommittedLocked(const std::vector<raft::Entry>& committed) {
  const Position last = committed.back().index;
  std::vector<PendingProposal> proposals;
  while (!pending_.empty() && pending_.front().position <= last) {
    PendingProposal proposal = std::move(pending_.front());
    pending_.pop_front();
    if (WantsSynced(proposal)) --want_synced_;
    // In another term the entry is another leader's, and has replaced the proposal.
    const size_t i = proposal.position.value() - committed.front().index.value();
    if (proposal.early.tell && committed[i].term == proposal.term) TellLocked(&proposal);
    proposals.push_back(std::move(proposal));
  }
  return proposals;
}

void ProposalQueue::AbandonPendingLocked() {
  for (PendingProposal& proposal : pending_) {
    ProposeResult result;
    result.outcome = ProposeOutcome::kUnknown;
    result.term = proposal.term;
    result.status = Aborted("leadership was lost before the entry was committed; it may still be committed later");
    if (core_.leader() != ReplicaId()) result.leader = core_.leader();
    apply_.PushTask(
        [done = std::move(proposal.done), result = std::move(result)]() mutable { done(std::move(result)); });
  }
  pending_.clear();
  want_synced_ = 0;
}

void ProposalQueue::RefuseWaitingLocked(const absl::Status& why) {
  for (Waiting& proposal : std::exchange(waiting_, {})) RefuseLocked(std::move(proposal.done), proposal.term, why);
}

}  // namespace terrane::replication
