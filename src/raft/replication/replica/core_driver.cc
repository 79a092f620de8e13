#include "raft/replication/replica/core_driver.h"

#include <unistd.h>

#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/replica/refusals.h"

namespace terrane::replication {

CoreDriver::CoreDriver(SharedCore* shared, StateMachine* machine, Membership* membership, PublishedState* published,
                       Inbox* inbox, ProposalQueue* proposals, ReadQueue* reads, const StateHealth* health,
                       GroupView* view, Outbox* outbox, ApplyThread* apply, LogWriter* writer, LogLoader* loader)
    : ReplicaPart(shared),
      machine_(machine),
      membership_(*membership),
      published_(*published),
      inbox_(*inbox),
      proposals_(*proposals),
      reads_(*reads),
      health_(*health),
      view_(*view),
      outbox_(*outbox),
      apply_(*apply),
      writer_(*writer),
      loader_(*loader),
      noted_configuration_(core_.configuration()),
      handed_to_apply_(core_.commit()) {}

void CoreDriver::DriveLocked() {
  if (shared_.IsHaltedLocked()) return;
  const MonotonicTime now = Now();
  if (reads_.HasNewLocked()) reads_.AskLocked(health_.spoiled_term());
  while (true) {
    proposals_.FeedLocked();
    core_.ExpectProposals(proposals_.HasWaitingLocked());
    if (!core_.HasReady()) break;
    HandleReadyLocked(core_.TakeReady(now));
  }
  view_.NoteProgressLocked(now);
  proposals_.NoteCommitLocked(now);
  core_.Release(options_.memory_bytes);
  PublishLocked();
}

void CoreDriver::HandleReadyLocked(raft::Ready ready) {
  // The lease must end before the TimeoutNow message of a transfer is sent.
  if (!core_.LeaseUntil()) published_.EndLease();
  outbox_.SendLocked(std::move(ready.messages));
  if (ready.probe_disk) writer_.Probe();
  if (ready.sequence != 0) {
    PersistJob job;
    job.sequence = ready.sequence;
    job.snapshot = std::move(ready.snapshot);
    if (ready.truncate_from) {
      const Position kept(ready.truncate_from->value() - 1);
      job.truncate_to = LogPoint{kept, *core_.log().TermAt(kept)};
    }
    job.entries = std::move(ready.entries);
    job.hard_state = ready.hard_state;
    if (core_.configuration() != noted_configuration_) {
      noted_configuration_ = core_.configuration();
      AdoptConfigurationLocked();
      job.configuration = raft::EncodeConfiguration(noted_configuration_);
    }
    job.messages = std::move(ready.messages_after_persist);
    proposals_.NoteHandedLocked(ready.sequence);
    writer_.Push(std::move(job));
  }
  for (const raft::Load& load : ready.loads) loader_.Push(load);
  if (ready.committed_on_disk) apply_.PushStored(handed_to_apply_ = *ready.committed_on_disk);
  if (!ready.committed.empty()) {
    handed_to_apply_ = ready.committed.back().index;
    std::vector<PendingProposal> proposals = proposals_.TakeCommittedLocked(ready.committed);
    apply_.PushCommitted(std::move(ready.committed), std::move(proposals));
  }
  for (const raft::ReadState& read : ready.reads) reads_.AnswerLocked(read);
  if (ready.role) NoteRoleLocked(*ready.role);
}

void CoreDriver::PublishLocked() {
  published_.Update(core_, health_.spoiled_term());
  inbox_.WakeBy(core_.NextTick());
}

void CoreDriver::AdoptConfigurationLocked() {
  for (const Member& member : membership_.Adopt()) {
    if (options_.transport != nullptr) options_.transport->SetMember(member);
  }
  core_.AllowVoting(membership_.MayVote());
}

// --- Leadership ---

void CoreDriver::NoteRoleLocked(const raft::RoleChange& role) {
  const bool leads = role.role == raft::RoleName::kLeader;
  if (leading_term_ && (!leads || role.term != *leading_term_)) {
    proposals_.AbandonPendingLocked();
    const Term term = *leading_term_;
    leading_term_.reset();
    LogInfo("replication", "no longer the leader",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"term", term}});
    apply_.PushTask([this, term] {
      // The service ends first, because OnLeaderStop could miss requests that start now.
      if (published_.StopServing(term)) machine_->OnLeaderStop(term);
    });
  }
  if (leads && !leading_term_) {
    leading_term_ = role.term;
    ++leader_changes_;
    LogInfo("replication", "became the leader",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"term", role.term}});
  }
}

void CoreDriver::AnnounceLeader() {
  Term term;
  {
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked() || !core_.ReadyToServe()) return;
    term = core_.term();
  }
  if (published_.HasStarted(term)) return;
  machine_->OnLeaderStart(term);
  published_.NoteStarted(term);
  {
    const MutexLock lock(mutex());
    PublishLocked();
  }
  machine_->OnServing(term);
}

// --- Stop and failure ---

void CoreDriver::ShutDownLocked() {
  FailEverythingLocked(LogStopped());
  if (leading_term_) NoteRoleLocked({raft::RoleName::kFollower, *leading_term_, ReplicaId()});
}

void CoreDriver::Fatal(absl::Status status) {
  if (!shared_.MarkDead()) return;
  apply_.StopApplying();
  LogError("replication", "the replica has failed",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"status", status}});
  if (!options_.on_fatal) {
    FlushLogs();
    ::_exit(70);
  }
  {
    const MutexLock lock(mutex());
    FailEverythingLocked(Unavailable("this replica has failed: ", MessageOf(status)));
  }
  options_.on_fatal(status);
}

void CoreDriver::Rejoin(absl::Status why) {
  bool alone = false;
  {
    const MutexLock lock(mutex());
    alone = membership_.Alone();
  }
  if (!options_.on_rejoin || alone) return Fatal(std::move(why));
  if (!shared_.MarkDead()) return;
  apply_.StopApplying();
  LogError("replication", "this directory is unusable; the replica starts again from its peers",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"status", why}});
  {
    const MutexLock lock(mutex());
    FailEverythingLocked(Unavailable("this replica starts again from its peers: ", MessageOf(why)));
  }
  options_.on_rejoin(why);
}

void CoreDriver::FailEverythingLocked(const absl::Status& why) {
  proposals_.AbandonPendingLocked();
  proposals_.RefuseWaitingLocked(why);
  reads_.FailAllLocked(why);
  published_.Resign();
}

}  // namespace terrane::replication
