// Dispatch, persistence and output of the core. The rules are in election.cc, transfer.cc, replication.cc,
// configuration.cc and read_index.cc.
#include "raft/core.h"

#include <algorithm>
#include <utility>

#include "raft/check.h"

namespace terrane::raft {

RestoredState NewGroup(const Configuration& configuration) {
  TERRANE_RAFT_CHECK(configuration.IsValid(), "a group begins with a valid configuration");
  RestoredState state;
  state.hard_state.term = Term(1);
  state.entries.push_back(
      {Term(1), Position(1), EntryType::kConfiguration, Payload(EncodeConfiguration(configuration))});
  return state;
}

Core::Core(const Options& options, RestoredState restored, MonotonicTime now)
    : options_(options),
      random_(options.seed),
      disk_(options.slow_disk, options.heartbeat_interval, now),
      hard_state_(restored.hard_state),
      silent_until_(now) {
  TERRANE_RAFT_CHECK(options.id != ReplicaId(), "a replica has an id");
  TERRANE_RAFT_CHECK(options.heartbeat_interval < options.election_timeout_min &&
                         options.election_timeout_min <= options.election_timeout_max,
                     "heartbeats come more often than elections");
  const SnapshotReference& snapshot = restored.snapshot;
  log_.Reset(snapshot.index, snapshot.term);
  configurations_.push_back({snapshot.index, snapshot.configuration});
  for (const TermRun& run : restored.stored) log_.AppendStored(run);
  for (const Entry& entry : restored.stored_configurations) NoteConfiguration(entry);
  for (Entry& entry : restored.entries) {
    if (entry.type == EntryType::kConfiguration) NoteConfiguration(entry);
    log_.Append(std::move(entry));
  }
  TERRANE_RAFT_CHECK(log_.last_term() <= hard_state_.term, "no entry is newer than the own term");
  TERRANE_RAFT_CHECK(restored.applied <= log_.last(), "the state is not ahead of the log");
  // Applied entries are committed. The commit index itself need not be stored (3.8).
  applied_ = restored.applied;
  commit_ = handed_to_apply_ = std::max(restored.applied, snapshot.index);
  synced_ = handed_to_persist_ = log_.last();
  synced_hard_state_ = handed_hard_state_ = hard_state_;
  role_ = FollowerRole{ReplicaId(), now + RandomTimeout()};
  noted_role_ = {RoleName::kFollower, hard_state_.term, ReplicaId()};
  if (CertainlyAlone()) {
    Campaign(false, false, now);
  } else {
    silent_until_ = now + options_.election_timeout_min;
  }
}

RoleName Core::role() const {
  if (IsLeader()) return RoleName::kLeader;
  if (const auto* candidate = std::get_if<CandidateRole>(&role_)) {
    return candidate->pre ? RoleName::kPreCandidate : RoleName::kCandidate;
  }
  return RoleName::kFollower;
}

ReplicaId Core::leader() const {
  if (IsLeader()) return options_.id;
  if (const auto* follower = std::get_if<FollowerRole>(&role_)) return follower->leader;
  return ReplicaId();
}

bool Core::ReadyToServe() const {
  const LeaderRole* leader = Leader();
  return leader != nullptr && sound_ && applied_ >= std::max(leader->no_op, leader->repaired_at);
}

std::optional<MonotonicTime> Core::LeaderContact(MonotonicTime now) const {
  return IsLeader() ? now : last_leader_contact_;
}

std::optional<LeaderWord> Core::Word(MonotonicTime now) const {
  const LeaderRole* leader = Leader();
  if (leader == nullptr) return word_;
  if (SoleVoter()) return LeaderWord{term(), MayBeCommitted(), now};
  const std::optional<MonotonicTime> sent = WhenSent(QuorumRound());
  return sent ? std::optional(LeaderWord{term(), MayBeCommitted(), *sent}) : std::nullopt;
}

// --- Messages in ---

namespace {

// Whether a correct replica could have sent this message.
bool WellFormed(const Message& message) {
  Position index = message.index;
  Term term = message.log_term;
  for (const Entry& entry : message.entries) {
    index = index + 1;
    if (entry.index != index || entry.term < term || entry.term > message.term) return false;
    if (entry.type == EntryType::kConfiguration && !DecodeConfiguration(entry.data.view())) return false;
    term = entry.term;
  }
  if (message.type == MessageType::kInstallSnapshot) {
    // Data with a later term than the message shows that there is a newer leader, which will send its own message.
    return message.snapshot != nullptr && message.snapshot->configuration.IsValid() &&
           message.snapshot->term <= message.term;
  }
  return true;
}

// Types that only the leader of the message's term sends.
bool IsFromLeader(MessageType type) {
  return type == MessageType::kAppend || type == MessageType::kHeartbeat || type == MessageType::kInstallSnapshot ||
         type == MessageType::kTimeoutNow;
}

}  // namespace

void Core::Step(const Message& message, MonotonicTime now) {
  if (message.to != options_.id || message.from == options_.id || message.from == ReplicaId()) return;
  if (!WellFormed(message)) return;
  bool asks_for_vote = message.type == MessageType::kVote || message.type == MessageType::kPreVote;
  if (asks_for_vote && (now < silent_until_ || !may_vote_)) return;
  // A pre-vote changes neither term nor vote, so the rules about terms do not apply to it (9.6).
  if (message.type == MessageType::kPreVote) return StepPreVote(message, now);
  // 4.2.3: A replica that has heard from a leader within the minimum election timeout neither updates its term nor
  // grants its vote, unless the leader itself asked for the election.
  if (message.type == MessageType::kVote && !message.transfer && Sticky(now)) {
    if (message.term < hard_state_.term) AnswerOlderTerm(message);
    return;
  }
  if (message.term > hard_state_.term) {
    BecomeFollower(message.term, IsFromLeader(message.type) ? message.from : ReplicaId(), now);
  } else if (message.term < hard_state_.term && message.type != MessageType::kPreVoteAnswer) {
    return AnswerOlderTerm(message);
  }
  switch (message.type) {
    case MessageType::kPreVote:
      break;  // handled above
    case MessageType::kVote:
      StepVote(message, now);
      break;
    case MessageType::kPreVoteAnswer:
    case MessageType::kVoteAnswer:
      StepVoteAnswer(message, now);
      break;
    case MessageType::kAppend:
      StepAppend(message, now);
      break;
    case MessageType::kAppendAnswer:
      StepAppendAnswer(message, now);
      break;
    case MessageType::kHeartbeat:
      StepHeartbeat(message, now);
      break;
    case MessageType::kHeartbeatAnswer:
      StepHeartbeatAnswer(message, now);
      break;
    case MessageType::kInstallSnapshot:
      StepInstallSnapshot(message, now);
      break;
    case MessageType::kSnapshotAnswer:
      StepSnapshotAnswer(message, now);
      break;
    case MessageType::kTimeoutNow:
      StepTimeoutNow(message, now);
      break;
    case MessageType::kReadIndex:
      StepReadIndex(message);
      break;
    case MessageType::kReadIndexAnswer:
      StepReadIndexAnswer(message);
      break;
  }
}

// Answers a message of an older term with the current term, so that its sender catches up. A leader then steps down.
void Core::AnswerOlderTerm(const Message& message) {
  Message answer;
  switch (message.type) {
    case MessageType::kVote:
      answer = Answer(message, MessageType::kVoteAnswer);
      break;
    case MessageType::kAppend:
    case MessageType::kHeartbeat:
    case MessageType::kInstallSnapshot:
      answer = Answer(message, MessageType::kAppendAnswer);
      answer.index = message.index;
      break;
    case MessageType::kReadIndex:
      answer = Answer(message, MessageType::kReadIndexAnswer);
      answer.context = message.context;
      break;
    default:
      return;  // senders of answers and TimeoutNow learn the term in other ways
  }
  answer.reject = true;
  SendAnswer(std::move(answer));
}

Message Core::Answer(const Message& question, MessageType type) const {
  Message answer;
  answer.type = type;
  answer.to = question.from;
  answer.directory = question.directory;
  return answer;
}

// --- Messages out ---

void Core::Send(Message message) {
  message.from = options_.id;
  message.term = hard_state_.term;
  messages_.push_back(std::move(message));
}

void Core::SendWhenPersisted(Message message) {
  message.from = options_.id;
  message.term = hard_state_.term;
  messages_after_persist_.push_back(std::move(message));
}

// Sends an answer that promises nothing but this replica's term.
void Core::SendAnswer(Message message) {
  HardStateSynced() ? Send(std::move(message)) : SendWhenPersisted(std::move(message));
}

// --- Persistence ---

void Core::Persisted(uint64_t sequence, MonotonicTime now) {
  const bool was_synced = HardStateSynced();
  while (!outstanding_.empty() && outstanding_.front().sequence <= sequence) {
    synced_ = std::max(synced_, outstanding_.front().last);
    synced_hard_state_ = outstanding_.front().hard_state;
    outstanding_.pop_front();
  }
  TERRANE_RAFT_CHECK(synced_ <= log_.last(), "only what is in the log is synced");
  if (IsLeader()) return AdvanceCommit(now);
  if (was_synced || !HardStateSynced() || leader() != ReplicaId()) return;
  election_step_at_ = now;
  // This replica's own vote counts only after it is synced.
  CountVote(options_.id, now);
}

void Core::Applied(Position index) {
  TERRANE_RAFT_CHECK(index <= handed_to_apply_, "only what was handed out is applied");
  applied_ = sound_ ? std::max(applied_, index) : index;
}

void Core::StateIsSound(bool sound) {
  if (sound_ && !sound) covered_ = Position();
  // A fetched state may lack writes that this leader has acknowledged.
  if (!sound_ && sound && IsLeader()) Leader()->repaired_at = log_.last();
  sound_ = sound;
}

void Core::Compact(Position index) {
  TERRANE_RAFT_CHECK(index <= applied_, "only what is applied may be forgotten");
  log_.Compact(std::min(index, log_.last()));
  while (configurations_.size() > 1 && configurations_[1].index <= log_.base()) configurations_.pop_front();
}

// --- Output ---

bool Core::HasReady() const {
  return flush_ || disk_.WantsProbe() || !messages_.empty() || !messages_after_persist_.empty() || !reads_.empty() ||
         !loads_.empty() || hard_state_ != handed_hard_state_ || truncate_from_ || snapshot_ ||
         handed_to_persist_ < log_.last() || handed_to_apply_ < std::min(commit_, synced_) ||
         noted_role_ != RoleChange{role(), term(), leader()};
}

Ready Core::TakeReady(MonotonicTime now) {
  if (IsLeader() && flush_) {
    FlushReads(now);
    FlushAppends(now);
  }
  flush_ = false;
  Ready ready;
  ready.messages = std::exchange(messages_, {});
  CollectPersistence(&ready);
  CollectCommitted(&ready);
  ready.reads = std::exchange(reads_, {});
  ready.loads = std::exchange(loads_, {});
  ready.probe_disk = disk_.TakeProbe();
  RoleChange now_role{role(), term(), leader()};
  if (noted_role_ != now_role) ready.role = noted_role_ = now_role;
  return ready;
}

void Core::CollectPersistence(Ready* ready) {
  ready->snapshot = std::exchange(snapshot_, std::nullopt);
  ready->truncate_from = std::exchange(truncate_from_, std::nullopt);
  if (handed_to_persist_ < log_.last()) {
    ready->entries = log_.Slice(handed_to_persist_ + 1, log_.last(), SIZE_MAX);
    handed_to_persist_ = log_.last();
  }
  if (hard_state_ != handed_hard_state_) ready->hard_state = handed_hard_state_ = hard_state_;
  if (!ready->MustPersist() && outstanding_.empty()) {
    // Everything that these messages wait for is already synced.
    std::move(messages_after_persist_.begin(), messages_after_persist_.end(), std::back_inserter(ready->messages));
    messages_after_persist_.clear();
    return;
  }
  ready->messages_after_persist = std::exchange(messages_after_persist_, {});
  if (!ready->MustPersist() && ready->messages_after_persist.empty()) return;
  ready->sequence = ++sequence_;
  outstanding_.push_back({sequence_, handed_to_persist_, hard_state_});
}

void Core::CollectCommitted(Ready* ready) {
  // Apply only what is synced in this replica's log. Otherwise a power cut could leave the state ahead of the log (trap
  // T75).
  Position end = std::min(commit_, synced_);
  const Position on_disk = std::min(end, log_.first_in_memory() - 1);
  if (handed_to_apply_ < on_disk) ready->committed_on_disk = handed_to_apply_ = on_disk;
  if (handed_to_apply_ >= end) return;
  ready->committed = log_.Slice(handed_to_apply_ + 1, end, options_.max_apply_bytes);
  handed_to_apply_ = ready->committed.back().index;
}

// --- Names ---

std::string_view ToString(RoleName role) {
  switch (role) {
    case RoleName::kFollower:
      return "follower";
    case RoleName::kPreCandidate:
      return "pre-candidate";
    case RoleName::kCandidate:
      return "candidate";
    case RoleName::kLeader:
      return "leader";
  }
  return "unknown";
}

std::string_view ToString(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNone:
      return "accepted";
    case Refusal::kNotLeader:
      return "not the leader";
    case Refusal::kOtherTerm:
      return "leads in another term than the proposal was made for";
    case Refusal::kNotReady:
      return "the leader has not yet applied the first entry of its term";
    case Refusal::kTransferring:
      return "the leadership is being transferred";
    case Refusal::kChangeUnderWay:
      return "another change of the configuration is not committed yet";
    case Refusal::kNotOneChange:
      return "the configuration must be valid and differ in exactly one replica";
    case Refusal::kLearnerBehind:
      return "the replica must be a learner whose data is nearly up to date";
    case Refusal::kTooFewStates:
      return "too few of the voters would have a state";
    case Refusal::kNoSuchTarget:
      return "the target must be another voter that answers, has a state, and has no slow disk";
  }
  return "unknown";
}

}  // namespace terrane::raft
