#include "raft/replication/replica/batch_handler.h"

#include <string>
#include <utility>

#include "common/base/start_number.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/election_time.h"

namespace terrane::replication {

BatchHandler::BatchHandler(SharedCore* shared, ReplicaDirectory* directory, Membership* membership,
                           CheckpointDownload* download, ConditionKeeper* conditions, Outbox* outbox,
                           CoreDriver* driver, UnstoredStarts* unstored)
    : ReplicaPart(shared),
      directory_(*directory),
      start_(directory->start()),
      membership_(*membership),
      download_(*download),
      conditions_(*conditions),
      outbox_(*outbox),
      driver_(*driver),
      unstored_(*unstored) {}

void BatchHandler::Handle(PeerBatch batch) {
  const Identity& me = options_.identity;
  if (batch.cluster != me.cluster || batch.group != me.group || batch.to != me.replica || batch.from == me.replica ||
      batch.from == ReplicaId()) {
    if (complained_.insert(batch.from).second) {
      LogWarn("replication", "refuses messages from another group",
              {{"group", me.group},
               {"replica", me.replica},
               {"from", batch.from},
               {"from_group", batch.group},
               {"from_cluster", batch.cluster},
               {"to", batch.to}});
    }
    return;
  }
  if (options_.epoch && options_.epoch() != batch.epoch) {
    const MutexLock lock(mutex());
    const bool is_of_earlier_group = batch.epoch < options_.epoch() && membership_.Alone() && !batch.joining;
    if (is_of_earlier_group && core_.configuration().learners.empty()) return;
    if (!membership_.MayLackState(batch)) return;
    if (batch.joining && batch.acknowledged.incarnation != start_.incarnation) batch.acknowledged = {};
  }
  if (!batch.address.empty()) {
    const MutexLock lock(mutex());
    if (membership_.NoteCaller(batch.from)) options_.transport->SetMember({batch.from, batch.address});
  }
  if (!CheckAcknowledged(&batch)) return;
  if (batch.hybrid_time != 0 && options_.hybrid != nullptr) TakeTimeOfElection(batch.hybrid_time, options_.hybrid);
  for (raft::Message& message : batch.messages) message.directory = batch.start.incarnation;
  if (batch.acknowledged != start_) {
    // `echo` is a clock value from an earlier start of this replica. The machine may have restarted since, and its
    // clock too.
    for (raft::Message& message : batch.messages) {
      if (message.type == raft::MessageType::kHeartbeat) message.echo = 0;
    }
  }
  bool named = false;  // the configuration names this directory of the sender
  {
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked()) return;
    membership_.NoteLevel(batch.from, batch.feature_level);
    membership_.NoteHeldUp(batch.from, batch.held_up);
    conditions_.HearLocked(&batch);
    switch (membership_.Judge(batch)) {
      case Membership::Sender::kMember:
        break;
      case Membership::Sender::kJoining:
        membership_.NoteJoiner(batch.from, batch.start, Now());
        return;
      case Membership::Sender::kOtherDirectory:
        return FollowOtherDirectoryLocked(std::move(batch));
    }
    named = RecordOf(core_.configuration(), batch.from).incarnation == batch.start.incarnation;
  }
  absl::Status heard = directory_.Hear(batch.from, batch.start, named);
  const MutexLock lock(mutex());
  if (shared_.IsHaltedLocked()) return;
  const MemberRecord record = RecordOf(core_.configuration(), batch.from);
  const StartId stored = directory_.Stored(batch.from);
  if (heard.ok() && stored != batch.start) {
    unstored_.HoldLocked(&batch);
  } else if (record.incarnation == 0 || heard.ok()) {
    if (membership_.Hear(batch.from, stored)) core_.PeerStarted(batch.from);
  }
  if (!heard.ok()) {
    const bool old_copy = directory_.Known(batch.from).incarnation == batch.start.incarnation;
    return old_copy ? RefuseLocked(batch, MessageOf(heard)) : FollowOtherDirectoryLocked(std::move(batch));
  }
  complained_.erase(batch.from);
  // The directory that the group knows is back, so the one that waited to be added was a mistake.
  membership_.ForgetJoiner(batch.from);
  if (batch.greeting) outbox_.AnswerGreetingLocked(batch.from);
  const MonotonicTime now = Now();
  conditions_.NoteDiskLocked(now);
  for (raft::Message& message : batch.messages) StepLocked(std::move(message), now);
  driver_.DriveLocked();
}

// Checks what the peer last heard of this replica. False: ignore the batch. If this disk is an old copy or the wrong
// one, the replica stops or starts again from its peers.
bool BatchHandler::CheckAcknowledged(PeerBatch* checked) {
  const PeerBatch& batch = *checked;
  const StartId& known = batch.acknowledged;
  if (known.incarnation == 0) return true;
  const std::string where = StrCat("directory ", options_.directory.string(), " of replica ",
                                   options_.identity.replica.value(), " of ", options_.identity.group);
  if (known.incarnation != start_.incarnation) {
    if (!directory_.founder()) {
      bool joining = false;
      bool replaced = false;
      {
        const MutexLock lock(mutex());
        joining = membership_.Joining();
        replaced = !joining && batch.replaced_at > core_.configuration_index();
      }
      if (replaced) {
        driver_.Rejoin(FailedPrecondition(where, " is an old one: as of position ", batch.replaced_at.value(),
                                          " the group knows this replica with another"));
      }
      // Otherwise the batch was meant for an earlier directory of this replica. A greeting is answered all the same, because
      // its sender may know no living directory, and cannot vote without an answer.
      checked->messages.clear();
      return batch.greeting && !joining && !replaced;
    }
    absl::Status why =
        FailedPrecondition(where, " is not the one that replica ", batch.from.value(),
                           " knows for this replica: it is the wrong disk, or an empty one under an old id");
    bool empty = false;
    {
      const MutexLock lock(mutex());
      // A founder writes up to one entry before it has heard from any peer.
      empty = core_.last_index() <= Position(1) && core_.applied() <= Position(1);
    }
    empty ? driver_.Rejoin(std::move(why)) : driver_.Fatal(std::move(why));
    return false;
  }
  if (IsOldCopy(start_.start, known.start)) {
    driver_.Fatal(FailedPrecondition(where, " is an old copy: replica ", batch.from.value(), " has heard of start ",
                                     StartCount(known.start), ", this is ",
                                     StartCount(known.start) == StartCount(start_.start) ? "another start " : "start ",
                                     StartCount(start_.start)));
    return false;
  }
  if (known.start == start_.start) {
    const MutexLock lock(mutex());
    if (membership_.Acknowledged()) core_.AllowVoting(membership_.MayVote());
  }
  return true;
}

void BatchHandler::RefuseLocked(const PeerBatch& batch, std::string_view why) {
  if (complained_.insert(batch.from).second) {
    LogWarn("replication", "refuses messages from a peer",
            {{"group", options_.identity.group},
             {"replica", options_.identity.replica},
             {"from", batch.from},
             {"why", why}});
  }
  // `acknowledged` tells the peer which of its directories the group knows.
  PeerBatch answer = outbox_.MakeBatchLocked(batch.from);
  const MemberRecord record = RecordOf(core_.configuration(), batch.from);
  const bool replaced = record.incarnation != 0 && record.incarnation != batch.start.incarnation;
  if (replaced && core_.configuration_index() <= core_.commit()) {
    answer.acknowledged = {record.incarnation, 0};
    answer.replaced_at = core_.configuration_index();
  } else if (const StartId known = directory_.Stored(batch.from); known.incarnation == batch.start.incarnation) {
    // This replica may have restarted since it heard that start.
    if (IsOldCopy(batch.start.start, known.start)) answer.acknowledged = known;
  }
  options_.transport->Send(std::move(answer), true);
}

// Handles messages from a directory that the configuration does not name for the sender. Its votes and answers do
// not count. But messages that only a leader sends are valid: a majority that knows its directory has elected it, and a
// term has only one leader. A replica that was away while the leader's directory was replaced learns of the new one
// only from these messages.
//
// This replica also votes for such a directory if its log is newer than this one, since it may hold the configuration that
// names the directory. The candidate counts by its own configuration, and the core gives one vote in a term to one directory.
void BatchHandler::FollowOtherDirectoryLocked(PeerBatch batch) {
  const std::pair own_last(core_.log().last_term(), core_.last_index());
  std::erase_if(batch.messages, [&](const raft::Message& message) {
    const bool asks = message.type == raft::MessageType::kVote || message.type == raft::MessageType::kPreVote;
    return asks ? std::pair(message.log_term, message.index) <= own_last : !message.IsOfLeader();
  });
  // Answer first: a founder that runs on the wrong directory must stop.
  if (membership_.HeardOf(batch.from) != batch.start) RefuseLocked(batch, "the group knows it with another directory");
  if (batch.messages.empty()) return;
  const MonotonicTime now = Now();
  const Term term = batch.messages.back().term;
  for (raft::Message& message : batch.messages) StepLocked(std::move(message), now);
  // Kept in memory only, so that the leader accepts our answers. The configuration that names its directory comes with
  // its entries.
  if (term == core_.term() && core_.leader() == batch.from) membership_.Hear(batch.from, batch.start);
  driver_.DriveLocked();
}

void BatchHandler::StepLocked(raft::Message message, MonotonicTime now) {
  if (message.to != options_.identity.replica) return;
  if (message.type == raft::MessageType::kInstallSnapshot) return download_.StepOfferLocked(std::move(message), now);
  core_.Step(message, now);
}

}  // namespace terrane::replication
