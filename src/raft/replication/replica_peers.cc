// Replica: the loop thread, and the messages from and to peers.
#include <algorithm>
#include <utility>

#include "common/base/start_number.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/replica.h"

namespace terrane::replication {
namespace {

constexpr MonotonicTime kLongestSleep = std::chrono::milliseconds(100);
constexpr MonotonicTime kGreetingInterval = std::chrono::milliseconds(50);
constexpr uint64_t kGreetingsForAWarning = 400;
constexpr size_t kMostUnstoredBatches = 1024;

// Whether the receiver would rely on what the sender's directory holds.
bool IsPromise(const raft::Message& message) {
  using enum raft::MessageType;
  return message.type == kVote || message.type == kVoteAnswer || message.type == kAppendAnswer ||
         message.type == kSnapshotAnswer;
}

uint64_t InboxCostOf(const PeerBatch& batch) {
  uint64_t cost = 64;
  for (const raft::Message& message : batch.messages) {
    cost += 64;
    for (const raft::Entry& entry : message.entries) cost += raft::Cost(entry);
  }
  return cost;
}

}  // namespace

// --- The loop ---

void Replica::Loop() {
  while (true) {
    {
      std::unique_lock lock(inbox_mutex_);
      const MonotonicTime sleep = MonotonicTime(loop_deadline_.load()) - Now();
      inbox_wake_.wait_for(lock, std::max(sleep, MonotonicTime(0)),
                           [this] { return stop_loop_ || wake_loop_ || !inbox_.empty(); });
      if (stop_loop_) return;
      wake_loop_ = false;
    }
    MaintainOutgoing();
    AskOwnerForCondition();
    {
      const std::lock_guard intake(intake_);
      std::unique_lock lock(inbox_mutex_);
      std::deque<PeerBatch> batches = std::exchange(inbox_, {});
      inbox_bytes_ = 0;
      lock.unlock();
      TakeBatches(std::move(batches));
    }
    early_answers_.Run();
    std::lock_guard lock(mutex_);
    if (closed_ || dead_) {
      loop_deadline_ = (Now() + kLongestSleep).count();
      continue;
    }
    const MonotonicTime now = Now();
    NoteDiskLocked(now);
    core_.Tick(now);
    GreetLocked(now);
    MaintainMembersLocked(now);
    AvoidBrokenLinksLocked(now);
    DriveLocked();
    DriveStateLocked(now);
    MaintainLogLocked(now);
    loop_deadline_ = LoopDeadlineLocked(now).count();
  }
}

MonotonicTime Replica::LoopDeadlineLocked(MonotonicTime now) const {
  MonotonicTime deadline = std::min(core_.NextTick(), now + kLongestSleep);
  if (membership_.MustGreet()) deadline = std::min(deadline, next_greeting_);
  return deadline;
}

void Replica::NoteDiskLocked(MonotonicTime now) {
  raft::DiskSample sample;
  sample.writes = writer_.bytes_written();  // first, so that the delay is at least as new
  sample.log_delay = writer_.Delay(now);
  sample.writing = writer_.write_began().count() != 0;
  sample.store_wait = std::chrono::milliseconds(described_.store_wait_ms());
  core_.NoteDisk(sample, now);
  if (std::exchange(disk_slow_, core_.disk().IsSlow()) || !disk_slow_) return;
  LogWarn("replication", "the disk is slow; a leader transfers its leadership if another replica is faster",
          {{"group", options_.identity.group},
           {"replica", options_.identity.replica},
           {"log_ms", std::chrono::duration_cast<std::chrono::milliseconds>(sample.log_delay).count()},
           {"store_ms", described_.store_wait_ms()}});
}

void Replica::GreetLocked(MonotonicTime now) {
  // Voters without a leader ask for votes. A learner would be silent, and a process that has lost the directory of the only
  // voter would not learn of the group.
  const std::optional<MonotonicTime> current = freshness_.as_of();
  const bool forsaken = core_.configuration().IsLearner(options_.identity.replica) &&
                        (!current || now - *current > options_.timeouts.election_min);
  if ((!membership_.MustGreet() && !forsaken) || now < next_greeting_) return;
  next_greeting_ = now + kGreetingInterval;
  if (membership_.Joining() && ++greetings_ % kGreetingsForAWarning == 0) {
    LogWarn("replication", "still waits to be added to its group",
            {{"group", options_.identity.group},
             {"replica", options_.identity.replica},
             {"term", core_.term()},
             {"leader", core_.leader()},
             {"last", core_.last_index()}});
  }
  for (ReplicaId other : membership_.Others()) SendBatchLocked(other, true, true, {});
}

// --- Messages from peers ---

// Nearly all batches are appends and their answers, between replicas that know each other. Waking the loop would cost more
// than they do.
bool Replica::TakeAtOnce(PeerBatch* batch) {
  const auto replicates = [](const raft::Message& message) {
    return message.type == raft::MessageType::kAppend || message.type == raft::MessageType::kAppendAnswer;
  };
  if (batch->acknowledged != start_ || batch->greeting || !batch->address.empty() || batch->messages.empty() ||
      !std::ranges::all_of(batch->messages, replicates))
    return false;
  const std::unique_lock intake(intake_, std::try_to_lock);
  if (!intake.owns_lock() || !held_.empty() || MustHold()) return false;
  if (const std::lock_guard lock(inbox_mutex_); !inbox_.empty()) return false;
  TakeBatch(std::move(*batch));
  return true;
}

void Replica::OnBatch(PeerBatch batch) {
  if (TakeAtOnce(&batch)) return early_answers_.Run();
  const uint64_t cost = InboxCostOf(batch);
  {
    std::lock_guard lock(inbox_mutex_);
    if (inbox_bytes_ + cost > options_.max_inbox_bytes && inbox_bytes_ > 0) return;  // Raft sends lost messages again
    inbox_bytes_ += cost;
    inbox_.push_back(std::move(batch));
  }
  inbox_wake_.notify_one();
}

// While too many entries wait for the state machine, appends wait too, in their order. All other messages are handled
// at once, so that peers do not take this replica for dead. The leader limits what it sends without an answer.
void Replica::TakeBatches(std::deque<PeerBatch> batches) {
  while (!held_.empty() && !MustHold()) {
    held_bytes_ -= InboxCostOf(held_.front());
    PeerBatch batch = std::move(held_.front());
    held_.pop_front();
    TakeBatch(std::move(batch));
  }
  for (PeerBatch& batch : batches) {
    if (!held_.empty() || MustHold()) Hold(&batch);
    TakeBatch(std::move(batch));
  }
  holding_ = !held_.empty();
  // The state machine may have caught up since the check.
  if (holding_ && !MustHold()) WakeLoop();
}

bool Replica::MustHold() {
  if (apply_.queued_bytes() > options_.max_unapplied_bytes || apply_.IsFarBehind()) return true;
  const std::optional<DiskSpace> space = disk_.Space();
  if (!space || space->free_bytes >= disk_.Reserve(*space) / 2) return false;
  // A replica that applies nothing cannot cut its log, which would fill the disk. But a fetched state is installed only
  // after the log has reached its position.
  std::lock_guard lock(mutex_);
  return (!repair_.why.empty() || !held_up_.empty()) && !copy_.fetched;
}

void Replica::Hold(PeerBatch* batch) {
  PeerBatch held = *batch;
  const auto is_append = [](const raft::Message& m) { return m.type == raft::MessageType::kAppend; };
  std::erase_if(held.messages, [&](const raft::Message& m) { return !is_append(m); });
  std::erase_if(batch->messages, is_append);
  if (held.messages.empty()) return;
  held.greeting = false;
  const uint64_t cost = InboxCostOf(held);
  if (held_bytes_ + cost > options_.max_inbox_bytes && !held_.empty()) return;  // Raft sends lost messages again
  held_bytes_ += cost;
  held_.push_back(std::move(held));
}

void Replica::TakeBatch(PeerBatch batch) {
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
  if (!batch.address.empty()) {
    std::lock_guard lock(mutex_);
    if (membership_.NoteCaller(batch.from)) options_.transport->SetMember({batch.from, batch.address});
  }
  if (!CheckAcknowledged(&batch)) return;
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
    std::lock_guard lock(mutex_);
    if (closed_ || dead_) return;
    membership_.NoteLevel(batch.from, batch.feature_level);
    membership_.NoteHeldUp(batch.from, batch.held_up);
    conditions_.Hears(batch.from, std::move(batch.condition));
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
  absl::Status heard = directory_->Hear(batch.from, batch.start, named);
  std::lock_guard lock(mutex_);
  if (closed_ || dead_) return;
  const MemberRecord record = RecordOf(core_.configuration(), batch.from);
  const StartId stored = directory_->Stored(batch.from);
  if (heard.ok() && stored != batch.start) {
    HoldUntilStoredLocked(&batch);
  } else if (record.incarnation == 0 || heard.ok()) {
    if (membership_.Hear(batch.from, stored)) core_.PeerStarted(batch.from);
  }
  if (!heard.ok()) {
    const bool old_copy = directory_->Known(batch.from).incarnation == batch.start.incarnation;
    return old_copy ? RefuseLocked(batch, MessageOf(heard)) : FollowOtherDirectoryLocked(std::move(batch));
  }
  complained_.erase(batch.from);
  // The directory that the group knows is back, so the one that waited to be added was a mistake.
  membership_.ForgetJoiner(batch.from);
  if (batch.greeting) SendBatchLocked(batch.from, false, true, {});
  const MonotonicTime now = Now();
  NoteDiskLocked(now);
  for (raft::Message& message : batch.messages) StepLocked(std::move(message), now);
  DriveLocked();
}

// A start is acknowledged, and its votes and acknowledgements count, only when it is stored (trap T51). They are taken out of
// the batch and arrive again then. Heartbeats and all other messages do not wait.
void Replica::HoldUntilStoredLocked(PeerBatch* batch) {
  std::vector<raft::Message> messages = std::exchange(batch->messages, {});
  PeerBatch held = *batch;
  held.condition.reset();
  batch->greeting = false;
  for (raft::Message& message : messages) (IsPromise(message) ? held : *batch).messages.push_back(std::move(message));
  // Raft sends lost messages again, and the next batch of the peer asks again for its start to be stored.
  if (unstored_.size() >= kMostUnstoredBatches) return;
  if (unstored_.empty() && !peers_writer_.Post([this] { StorePeers(); })) return;
  unstored_.push_back(std::move(held));
}

// Called on the thread of peers_writer_. A batch that is still too early afterwards is held again.
void Replica::StorePeers() {
  if (absl::Status stored = directory_->StorePeers(); !stored.ok()) {
    return Fatal(Annotate(stored, "cannot store a peer's start number"));
  }
  std::unique_lock lock(mutex_);
  std::deque<PeerBatch> batches = std::exchange(unstored_, {});
  lock.unlock();
  for (PeerBatch& batch : batches) OnBatch(std::move(batch));
}

// Checks what the peer last heard of this replica. False: ignore the batch. If this disk is an old copy or the wrong
// one, the replica stops or starts again from its peers.
bool Replica::CheckAcknowledged(PeerBatch* checked) {
  const PeerBatch& batch = *checked;
  const StartId& known = batch.acknowledged;
  if (known.incarnation == 0) return true;
  const std::string where = StrCat("directory ", options_.directory.string(), " of replica ",
                                   options_.identity.replica.value(), " of ", options_.identity.group);
  if (known.incarnation != start_.incarnation) {
    if (!directory_->founder()) {
      bool joining = false;
      bool replaced = false;
      {
        std::lock_guard lock(mutex_);
        joining = membership_.Joining();
        replaced = !joining && batch.replaced_at > core_.configuration_index();
      }
      if (replaced) {
        Rejoin(FailedPrecondition(where, " is an old one: as of position ", batch.replaced_at.value(),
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
      std::lock_guard lock(mutex_);
      // A founder writes up to one entry before it has heard from any peer.
      empty = core_.last_index() <= Position(1) && core_.applied() <= Position(1);
    }
    empty ? Rejoin(std::move(why)) : Fatal(std::move(why));
    return false;
  }
  if (IsOldCopy(start_.start, known.start)) {
    Fatal(FailedPrecondition(where, " is an old copy: replica ", batch.from.value(), " has heard of start ",
                             StartCount(known.start), ", this is ",
                             StartCount(known.start) == StartCount(start_.start) ? "another start " : "start ",
                             StartCount(start_.start)));
    return false;
  }
  if (known.start == start_.start) {
    std::lock_guard lock(mutex_);
    if (membership_.Acknowledged()) core_.AllowVoting(membership_.MayVote());
  }
  return true;
}

void Replica::StepLocked(raft::Message message, MonotonicTime now) {
  if (message.to != options_.identity.replica) return;
  if (message.type == raft::MessageType::kInstallSnapshot) return StepSnapshotLocked(std::move(message), now);
  core_.Step(message, now);
}

// --- Messages to peers ---

void Replica::SendLocked(std::vector<raft::Message> messages) {
  if (messages.empty() || options_.transport == nullptr) return;
  std::map<std::pair<ReplicaId, bool>, std::vector<raft::Message>> lanes;
  for (raft::Message& message : messages) {
    const bool is_vote =
        message.type == raft::MessageType::kVoteAnswer || message.type == raft::MessageType::kPreVoteAnswer;
    if (is_vote && message.directory != membership_.HeardOf(message.to).incarnation) {
      // It counts only for the directory that has asked.
      PeerBatch batch = MakeBatchLocked(message.to);
      batch.acknowledged = {message.directory, 0};
      batch.messages.push_back(std::move(message));
      options_.transport->Send(std::move(batch), true);
      continue;
    }
    lanes[{message.to, message.IsUrgent()}].push_back(std::move(message));
  }
  for (auto& [lane, batch] : lanes) SendBatchLocked(lane.first, false, lane.second, std::move(batch));
}

PeerBatch Replica::MakeBatchLocked(ReplicaId to) {
  PeerBatch batch;
  batch.cluster = options_.identity.cluster;
  batch.group = options_.identity.group;
  batch.from = options_.identity.replica;
  batch.to = to;
  batch.start = start_;
  batch.acknowledged = membership_.HeardOf(to);
  batch.joining = membership_.Joining();
  batch.feature_level = options_.feature_level;
  batch.held_up = held_up_;
  return batch;
}

void Replica::SendBatchLocked(ReplicaId to, bool greeting, bool urgent, std::vector<raft::Message> messages) {
  PeerBatch batch = MakeBatchLocked(to);
  batch.greeting = greeting;
  if (urgent && conditions_.Calls(to, Now())) batch.condition = ConditionLocked();
  // A joiner's log may end where the configuration names an earlier directory of the peer, which would then ignore it.
  if (greeting && batch.joining) batch.acknowledged = {};
  batch.messages = std::move(messages);
  options_.transport->Send(std::move(batch), urgent);
}

}  // namespace terrane::replication
