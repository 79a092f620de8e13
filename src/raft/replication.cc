// Replication: appends and their answers, commit, heartbeats, snapshots by reference.
#include <algorithm>
#include <utility>

#include "raft/check.h"
#include "raft/core.h"

namespace terrane::raft {

// --- Leader: entries in ---

ProposeResult Core::Propose(Term term, std::string entry) {
  std::vector<std::string> entries;
  entries.push_back(std::move(entry));
  return Propose(term, std::move(entries));
}

ProposeResult Core::Propose(Term term, std::vector<std::string> entries) {
  ProposeResult result = CheckProposal(term);
  if (!result.ok()) return result;
  result.first = log_.last() + 1;
  // Appending normal entries needs no time, so proposals do not carry one.
  for (std::string& data : entries) AppendAsLeader(EntryType::kNormal, Payload(std::move(data)), MonotonicTime(0));
  return result;
}

ProposeResult Core::CheckProposal(Term term) const {
  const LeaderRole* leader = Leader();
  Refusal refusal = Refusal::kNone;
  if (leader == nullptr) {
    refusal = Refusal::kNotLeader;
  } else if (term != hard_state_.term) {
    refusal = Refusal::kOtherTerm;
  } else if (!ReadyToServe()) {
    refusal = Refusal::kNotReady;
  } else if (leader->transfer) {
    refusal = Refusal::kTransferring;
  }
  return {refusal, this->leader(), Position()};
}

Position Core::AppendAsLeader(EntryType type, Payload data, MonotonicTime now) {
  Entry entry{hard_state_.term, log_.last() + 1, type, std::move(data)};
  log_.Append(entry);
  if (type == EntryType::kConfiguration) {
    NoteConfiguration(entry);
    AdoptConfiguration(now);
  }
  flush_ = true;
  return entry.index;
}

// --- Leader: messages out ---

Progress* Core::Peer(ReplicaId id) {
  for (Progress& peer : Leader()->peers) {
    if (peer.id == id) return &peer;
  }
  return nullptr;
}

void Core::FlushAppends(MonotonicTime now) {
  for (Progress& peer : Leader()->peers) SendAppends(&peer, now);
}

void Core::SendAppends(Progress* peer, MonotonicTime now) {
  if (peer->state == ProgressState::kSnapshot) return;
  if (peer->next <= log_.base()) return SendSnapshot(peer, now);
  if (peer->state == ProgressState::kProbe) {
    if (!peer->probe_sent) SendOneAppend(peer, NextEntries(*peer), now);
    return;
  }
  while (peer->next <= log_.last() && (peer->inflight.empty() || peer->inflight_bytes < options_.max_inflight_bytes)) {
    if (peer->next >= log_.first_in_memory()) {
      SendOneAppend(peer, NextEntries(*peer), now);
      continue;
    }
    if (!std::exchange(peer->loading, true)) {
      loads_.push_back({peer->id, peer->next, log_.first_in_memory() - 1, options_.max_message_bytes});
    }
    break;
  }
  // Send a new commit index at once, even without entries. Otherwise followers would learn it a heartbeat later.
  if (!expects_proposals_ && peer->commit_sent < std::min(commit_, peer->next - 1)) SendOneAppend(peer, {}, now);
}

std::vector<Entry> Core::NextEntries(const Progress& peer) const {
  if (peer.next < log_.first_in_memory()) return {};
  return log_.Slice(peer.next, log_.last(), options_.max_message_bytes);
}

void Core::Loaded(ReplicaId id, std::vector<Entry> entries, MonotonicTime now) {
  Progress* peer = IsLeader() ? Peer(id) : nullptr;
  if (peer == nullptr) return;
  peer->loading = false;
  if (entries.empty()) return;  // the peer's next answer causes another attempt
  flush_ = true;
  // The peer may have moved on meanwhile. And the load may be from an earlier term, when this log had other entries.
  if (peer->state != ProgressState::kReplicate || entries.front().index != peer->next || peer->next <= log_.base())
    return;
  if (!std::ranges::all_of(entries, [this](const Entry& entry) { return log_.Matches(entry.index, entry.term); }))
    return;
  SendOneAppend(peer, std::move(entries), now);
}

// Sends an Append that begins at peer->next.
void Core::SendOneAppend(Progress* peer, std::vector<Entry> entries, MonotonicTime now) {
  Message message;
  message.type = MessageType::kAppend;
  message.to = peer->id;
  message.index = peer->next - 1;
  message.log_term = *log_.TermAt(message.index);
  message.commit = commit_;
  message.entries = std::move(entries);
  Position end = message.index + message.entries.size();
  if (!peer->timed && !message.entries.empty()) peer->timed = {end, now};
  // The receiver accepts the commit index only up to the last entry of this message.
  peer->commit_sent = std::max(peer->commit_sent, std::min(commit_, end));
  if (peer->state == ProgressState::kProbe) {
    peer->probe_sent = true;
    peer->nudge_at = now + options_.heartbeat_interval;
  } else if (!message.entries.empty()) {
    if (peer->inflight.empty()) peer->nudge_at = now + options_.heartbeat_interval;
    size_t bytes = 0;
    for (const Entry& entry : message.entries) bytes += Cost(entry);
    peer->AddInflight(end, bytes);
    peer->next = end + 1;
  }
  Send(std::move(message));
}

void Core::SendSnapshot(Progress* peer, MonotonicTime now) {
  auto snapshot = std::make_shared<SnapshotReference>();
  snapshot->index = log_.base();
  snapshot->term = log_.base_term();
  snapshot->configuration = configurations_.front().configuration;
  peer->BecomeSnapshot(snapshot->index, now);
  Message message;
  message.type = MessageType::kInstallSnapshot;
  message.to = peer->id;
  message.snapshot = std::move(snapshot);
  Send(std::move(message));
}

// --- Leader: answers in ---

void Core::StepAppendAnswer(const Message& message, MonotonicTime now) {
  Progress* peer = IsLeader() ? Peer(message.from) : nullptr;
  if (peer == nullptr) return;
  peer->heard_at = now;
  peer->heard = true;
  peer->nudge_at = now + options_.heartbeat_interval;
  if (message.reject) {
    // The last position of this log that may match: not after the hint, and not with a newer term than the hint.
    Position hint = message.hint_index > log_.base() ? log_.LastNotNewerThan(message.hint_index, message.hint_term)
                                                     : message.hint_index;
    if (peer->Rejected(message.index, hint)) flush_ = true;
    return;
  }
  if (message.index > log_.last()) return;  // not an answer to anything that this leader sent
  MatchReached(peer, message.index, now);
}

void Core::MatchReached(Progress* peer, Position index, MonotonicTime now) {
  bool grew = peer->UpdateMatch(index);
  if (peer->timed && index >= peer->timed->first) {
    peer->acknowledged_after = now - peer->timed->second;
    peer->timed.reset();
  }
  if (peer->state != ProgressState::kReplicate && index >= peer->match && peer->match >= log_.base()) {
    peer->BecomeReplicate();
  }
  flush_ = true;
  if (!grew) return;
  AdvanceCommit(now);
  if (IsLeader()) TellTransferTarget();
}

// 3.6.2: An entry of an older term may still be replaced although a majority has it (trap T45). So only entries of the
// current term are committed by counting replicas, and earlier entries together with them.
void Core::AdvanceCommit(MonotonicTime now) {
  Position own = synced_;
  Position index = QuorumValue(own, [](const Progress& peer) { return peer.match; });
  if (index <= commit_ || log_.TermAt(index) != hard_state_.term) return;
  commit_ = index;
  flush_ = true;
  LeaveIfRemoved(now);
}

// --- Follower ---

void Core::StepAppend(const Message& message, MonotonicTime now) {
  HearLeader(message.from, now);
  Message answer = Answer(message, MessageType::kAppendAnswer);
  // Entries that are no longer in this log were committed, so they match.
  if (message.index >= log_.base() && !log_.Matches(message.index, message.log_term)) {
    answer.reject = true;
    answer.index = message.index;
    answer.hint_index = log_.LastNotNewerThan(message.index, message.log_term);
    answer.hint_term = *log_.TermAt(answer.hint_index);
    SendAnswer(std::move(answer));
    return;
  }
  for (const Entry& entry : message.entries) {
    if (entry.index <= log_.base()) continue;
    std::optional<Term> term = log_.TermAt(entry.index);
    if (term == entry.term) continue;
    // Only a conflict removes entries. A short message does not (3.5).
    if (term) TruncateFrom(entry.index);
    log_.Append(entry);
    if (entry.type == EntryType::kConfiguration) NoteConfiguration(entry);
  }
  Position limit = message.index + message.entries.size();
  TakeCommit(message.commit, limit);
  answer.index = limit;
  if (limit <= synced_ && HardStateSynced()) {
    Send(std::move(answer));
  } else {
    SendWhenPersisted(std::move(answer));
  }
}

// Up to `limit` this log is known to equal the leader's. After it there may be entries left from an older leader (trap
// T71).
void Core::TakeCommit(Position commit, Position limit) {
  commit_ = std::max(commit_, std::min(commit, limit));
  TERRANE_RAFT_CHECK(commit_ <= log_.last(), "what is committed is in the log");
}

void Core::TruncateFrom(Position index) {
  TERRANE_RAFT_CHECK(index > commit_, "a committed entry is never truncated");
  log_.TruncateFrom(index);
  ForgetConfigurationsFrom(index);
  synced_ = std::min(synced_, index - 1);
  for (Outstanding& write : outstanding_) write.last = std::min(write.last, index - 1);
  if (handed_to_persist_ >= index) {
    truncate_from_ = truncate_from_ ? std::min(*truncate_from_, index) : index;
    handed_to_persist_ = index - 1;
  }
}

// --- Heartbeats ---

void Core::StepHeartbeat(const Message& message, MonotonicTime now) {
  HearLeader(message.from, now);
  NoteWord(message, now);
  needed_ = message.needed;
  covered_ = sound_ || message.reject ? message.covered : Position();
  covered_at_ = now;
  if (log_.Matches(message.index, message.log_term)) TakeCommit(message.commit, message.index);
  Message answer = Answer(message, MessageType::kHeartbeatAnswer);
  answer.context = message.context;
  // A state that was just installed counts only when the new log is synced.
  answer.commit = std::min(applied_, synced_);
  answer.reject = !HasState();
  answer.disk_delay = disk_.delay();
  answer.transfer = message.disk_delay && IsVoter() && disk_.CanRelieve(*message.disk_delay, now);
  answer.echo = static_cast<uint64_t>(now.count());
  // The term need not be synced. The answer only says that this replica has not voted in a later term and will not for a
  // while. A restart keeps that promise by its silence.
  Send(std::move(answer));
}

// Within a term the values never decrease, even if messages overtake each other. A later leader may report less than
// the one before: its log may lack entries that the earlier leader had but never committed.
void Core::NoteWord(const Message& message, MonotonicTime now) {
  const MonotonicTime at(static_cast<int64_t>(message.echo));
  // A time in the future cannot come from this clock.
  if (message.hint_index == Position(0) || message.echo == 0 || at > now) return;
  const LeaderWord word{message.term, message.hint_index, at};
  const bool same = word_ && word_->term == message.term;
  word_ = same ? LeaderWord{word.term, std::max(word_->committed, word.committed), std::max(word_->at, word.at)} : word;
}

void Core::PeerStarted(ReplicaId id) {
  LeaderRole* leader = Leader();
  Progress* peer = leader != nullptr ? Peer(id) : nullptr;
  if (peer == nullptr) return;
  peer->clock = 0;
  peer->clock_when_sent.clear();
}

// The answer shows that the follower is alive, and what it has applied. It says nothing about the follower's log, which
// may end with entries of an older leader (trap T46).
void Core::StepHeartbeatAnswer(const Message& message, MonotonicTime now) {
  LeaderRole* leader = Leader();
  Progress* peer = leader != nullptr ? Peer(message.from) : nullptr;
  if (peer == nullptr) return;
  peer->heard_at = now;
  peer->heard = true;
  if (message.context >= peer->round) {  // not overtaken by a later answer
    if (peer->has_state && message.reject) peer->stateless_round = leader->round;
    peer->has_state = !message.reject;
    peer->applied = peer->has_state ? std::max(peer->applied, message.commit) : Position();
    peer->disk_delay = message.disk_delay;
    peer->relieves = message.transfer;
  }
  peer->clock = std::max(peer->clock, message.echo);
  if (message.context <= leader->round) peer->round = std::max(peer->round, message.context);
  ConfirmReads();
  // The follower is alive but has not answered what was sent. Ask where its log is.
  if (now < peer->nudge_at) return;
  peer->nudge_at = now + options_.heartbeat_interval;
  flush_ = true;  // this log may no longer have the entries it needs
  switch (peer->state) {
    case ProgressState::kProbe:
      if (peer->next > log_.base()) SendOneAppend(peer, {}, now);
      break;
    case ProgressState::kReplicate:
      if (peer->next > log_.base() && peer->match + 1 < peer->next) SendOneAppend(peer, {}, now);
      break;
    case ProgressState::kSnapshot:
      if (now - peer->snapshot_sent_at >= options_.election_timeout_max) SendSnapshot(peer, now);
      break;
  }
}

// --- What the group needs ---

Position Core::Needed() const {
  const LeaderRole* leader = Leader();
  if (leader == nullptr) return needed_;
  Position needed = commit_;
  for (const Progress& peer : leader->peers) needed = std::min(needed, peer.match);
  return needed;
}

Position Core::Covered(MonotonicTime now) const {
  return now - covered_at_ < options_.election_timeout_min ? covered_ : Position();
}

Position Core::CoveredWithout(const Progress& receiver, MonotonicTime now) const {
  if (!may_cover_) return {};
  return QuorumValue(HasState() ? applied_ : Position(), [&](const Progress& peer) {
    // What has damaged one state may have damaged another at the same time.
    const bool is_current = receiver.has_state || peer.round > receiver.stateless_round;
    return peer.id != receiver.id && is_current && Answers(peer, now) ? peer.applied : Position();
  });
}

// --- Snapshots ---

bool Core::WantsSnapshot(const Message& message, MonotonicTime now) {
  if (message.type != MessageType::kInstallSnapshot || message.term < hard_state_.term || !message.snapshot)
    return false;
  if (message.term > hard_state_.term) BecomeFollower(message.term, message.from, now);
  HearLeader(message.from, now);
  return message.snapshot->index > commit_ && !log_.Matches(message.snapshot->index, message.snapshot->term);
}

void Core::SnapshotFailed(const Message& message) {
  if (message.term != hard_state_.term || IsLeader()) return;
  Message answer = Answer(message, MessageType::kSnapshotAnswer);
  answer.reject = true;
  SendAnswer(std::move(answer));
}

void Core::StepInstallSnapshot(const Message& message, MonotonicTime now) {
  HearLeader(message.from, now);
  const SnapshotReference& snapshot = *message.snapshot;
  if (snapshot.index > commit_) {
    if (log_.Matches(snapshot.index, snapshot.term)) {
      // The log already has everything that the snapshot contains, and perhaps more.
      TakeCommit(snapshot.index, snapshot.index);
    } else {
      Install(snapshot);
    }
  }
  Message answer = Answer(message, MessageType::kSnapshotAnswer);
  answer.index = snapshot.index;
  answer.log_term = snapshot.term;
  SendWhenPersisted(std::move(answer));
}

void Core::Install(const SnapshotReference& snapshot) {
  log_.Reset(snapshot.index, snapshot.term);
  configurations_.clear();
  configurations_.push_back({snapshot.index, snapshot.configuration});
  commit_ = handed_to_apply_ = handed_to_persist_ = snapshot.index;
  synced_ = Position(0);  // until the new log is synced
  for (Outstanding& write : outstanding_) write.last = Position(0);
  truncate_from_.reset();
  snapshot_ = snapshot;
}

void Core::StepSnapshotAnswer(const Message& message, MonotonicTime now) {
  Progress* peer = IsLeader() ? Peer(message.from) : nullptr;
  if (peer == nullptr) return;
  peer->heard_at = now;
  peer->heard = true;
  if (message.reject) {
    peer->snapshot_sent_at = now;  // sent again after a while
    return;
  }
  // The data may come from another replica, and contain more than this leader has committed. It counts only as far as
  // this leader's log is the same.
  if (message.index > log_.last()) return;
  std::optional<Term> term = log_.TermAt(message.index);
  if (term && term != message.log_term) return;
  MatchReached(peer, message.index, now);
}

}  // namespace terrane::raft
