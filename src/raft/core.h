// The Raft core. It decides what to do. Its host (src/replication) writes, sends, applies and tells it the time.
//
// Pure: no thread, clock, socket or disk inside; equal inputs give equal outputs. Not thread-safe: a single thread, the
// host's loop, makes all calls. No call blocks. The core does not read the data of entries.
//
// The host's loop:
//
//   Call Tick(now) when NextTick() is reached, Step(message, now), Propose(...), Persisted(n), Applied(position), ...
//   while (core.HasReady()) {
//     Ready ready = core.TakeReady(now);
//     Send ready.messages.
//     If ready.sequence != 0, pass snapshot, truncate_from, entries, hard_state and messages_after_persist to the
//       log writer, in this order. When all of it is synced, the writer sends messages_after_persist, and the loop
//       calls core.Persisted(ready.sequence). Several sequences may be on their way to the disk. A writer may sync
//       many of them at once and report only the last.
//     Pass ready.committed_on_disk and ready.committed to the apply thread, which reports core.Applied(position).
//     Read ready.loads from the disk on another thread, and report each with core.Loaded(...).
//     Answer ready.reads once their `index` is applied.
//   }
//
// The core does not wait for its host's disk. A leader sends entries to its followers while its own log is still being
// written, and counts itself only after Persisted(). Heartbeats, pre-votes and their answers wait for no disk.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/base/clock.h"
#include "raft/disk_watch.h"
#include "raft/log_view.h"
#include "raft/progress.h"
#include "raft/random.h"
#include "raft/types.h"

namespace terrane::raft {

struct Options {
  ReplicaId id;  // this replica's id, not 0
  // Must be the same on all replicas of a group. A leader's lease relies on each follower waiting for
  // election_timeout_min; a shorter timeout would break it.
  MonotonicTime heartbeat_interval = std::chrono::milliseconds(50);
  MonotonicTime election_timeout_min = std::chrono::milliseconds(300);
  MonotonicTime election_timeout_max = std::chrono::milliseconds(600);
  // Subtracted from each lease: how much faster than ours a follower's clock may run during one election timeout.
  MonotonicTime lease_drift = std::chrono::milliseconds(30);
  // A leader whose disk takes this long transfers its leadership if another replica is clearly faster.
  MonotonicTime slow_disk = std::chrono::milliseconds(300);
  size_t max_message_bytes = 1 << 20;    // of entries in one Append, which always contains at least one
  size_t max_inflight_bytes = 16 << 20;  // of entries sent to a follower and not yet answered; at least one message
  size_t max_apply_bytes = 8 << 20;      // of entries in one Ready::committed, which always contains at least one
  uint64_t promotion_lag = 1000;         // a learner's applied data may lag by this much when it becomes a voter
  uint64_t seed = 0;                     // of the random election timeouts; different for each replica and start
};

// What the host has read from its disk.
struct RestoredState {
  HardState hard_state;
  // The log begins after `snapshot.index`. Everything up to there is only in the state machine. Index 0: the log is
  // complete, and the configuration before it is empty.
  SnapshotReference snapshot;
  // The entries after snapshot.index that the host has left on its disk, and the configurations among them.
  std::vector<TermRun> stored;
  std::vector<Entry> stored_configurations;
  // All later entries, without a gap. All are synced.
  std::vector<Entry> entries;
  // The last position that the state machine has applied. REQUIRES: applied <= last entry. If it is less than
  // snapshot.index, the replica has no state (HasState).
  Position applied;
};

// The state of each founding replica of a new group: term 1, the configuration as entry 1, nothing applied. All
// founding voters must get the same configuration. The host writes this state to its log before it creates a Core from
// it. A replica that joins later starts from an empty RestoredState() instead.
RestoredState NewGroup(const Configuration& configuration);

enum class RoleName : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };
std::string_view ToString(RoleName role);

// Why a proposal, read or transfer was refused. It has had no effect.
enum class Refusal : uint8_t {
  kNone,
  kNotLeader,       // another replica leads: ask `leader`
  kOtherTerm,       // leads, but in another term than the caller assumed: start over
  kNotReady,        // has not yet applied the first entry of its term, or has no state: wait
  kTransferring,    // is transferring its leadership: wait, then ask again
  kChangeUnderWay,  // the last change of the configuration is not committed yet: wait
  kNotOneChange,    // the new configuration is invalid, or changes more than one replica
  kLearnerBehind,   // the learner's data lags too far behind for it to become a voter: wait
  kTooFewStates,    // too few of the new voters have a state that the others could fetch: wait
  kNoSuchTarget,    // the target of a transfer is not another voter that answers, has a state and a good enough disk
};
std::string_view ToString(Refusal refusal);

struct ProposeResult {
  Refusal refusal = Refusal::kNone;
  ReplicaId leader;  // the known leader; 0: unknown
  Position first;    // of the first new entry; the others follow. All have the proposed term
  bool ok() const { return refusal == Refusal::kNone; }
};

struct ReadState {
  uint64_t context = 0;    // the number that was passed to ReadIndex()
  bool confirmed = false;  // false: leadership was lost or not confirmed; ask again
  Position index;          // after this is applied, the read is linearizable
};

struct RoleChange {
  RoleName role;
  Term term;
  ReplicaId leader;  // 0: unknown

  friend bool operator==(const RoleChange&, const RoleChange&) = default;
};

// Entries that a peer lacks and that are only on disk: from `from` on, at least one, at most up to `to`, and of about
// `max_bytes`.
struct Load {
  ReplicaId peer;
  Position from;
  Position to;
  size_t max_bytes = 0;
};

// Work for the host.
struct Ready {
  // Greater by one than the last, if there is something to persist, or to send after persisting. Otherwise 0; then do
  // not call Persisted().
  uint64_t sequence = 0;

  // To persist, in the order (1) to (4). After a crash the log must contain the first sequences in full and nothing of
  // later ones.
  //
  // (1) Replace state machine and log; the log is then empty after snapshot->index. The host already has the data (see
  // Step). Make the state machine durable before cutting the log. Or the host replaces only the log (see Covered).
  std::optional<SnapshotReference> snapshot;
  // (2) Remove this entry and all later ones.
  std::optional<Position> truncate_from;
  // (3) Append these entries.
  std::vector<Entry> entries;
  // (4) Store this with them.
  std::optional<HardState> hard_state;

  std::vector<Message> messages;                // can be sent now, in order
  std::vector<Message> messages_after_persist;  // can be sent when this and all earlier sequences are synced

  // To apply, in order, without a gap. All are synced in this replica's log. Apply a `snapshot` of the same Ready first.
  // First come the entries up to `committed_on_disk` that were not handed out yet; the host reads them from its log.
  // They are handed out only once, also while the replica has no state.
  std::optional<Position> committed_on_disk;
  std::vector<Entry> committed;
  std::vector<Load> loads;
  std::vector<ReadState> reads;
  bool probe_disk = false;         // make an empty write to the log, so that the next DiskSample is current
  std::optional<RoleChange> role;  // set if role, term or leader has changed

  bool MustPersist() const { return snapshot || truncate_from || !entries.empty() || hard_state; }
};

// What a leader knows about another member, for operators.
struct PeerStatus {
  ReplicaId id;
  bool voter = false;
  Position match;
  Position next;
  Position applied;  // the last position it has applied, as it reported
  ProgressState state = ProgressState::kProbe;
  // The time of its last answer in this term. If `heard` is false: when this leader began to wait for one.
  MonotonicTime heard_at{0};
  bool heard = false;  // it has answered in this term
  bool has_state = true;
};

// What a leader has said about the group's committed entries. A replica that has applied `committed` has everything
// that was acknowledged before `at`, in its own clock.
//
// `at` is not the time when the message arrived: it may have been delayed, or its sender may have been replaced. It is
// the time of an answer that this replica had sent before the leader began a round of heartbeats, and that round was
// answered by a majority. So the sender was the leader at that time. For the leader itself, `at` is when it began such
// a round.
struct LeaderWord {
  Term term;
  Position committed;
  MonotonicTime at{0};
};

// Each role has its own data, so only a leader has leader data.
struct FollowerRole {
  ReplicaId leader;                    // 0: unknown
  MonotonicTime election_deadline{0};  // a voter begins an election then
};
struct CandidateRole {
  bool pre = true;                     // asks for pre-votes, which change neither term nor vote
  bool transfer = false;               // its leader told it to begin the election
  MonotonicTime election_deadline{0};  // it starts over then
  std::vector<ReplicaId> granted;      // pre-votes of voters, itself included
  std::vector<ReplicaId> refused;
};
struct PendingRead {
  uint64_t context = 0;
  ReplicaId from;  // 0: a read on this replica
  Position index;  // the commit index when the read was asked for
  // The read is confirmed when a majority answers this heartbeat round, which was sent after the read was asked for.
  // 0: no round has been sent since.
  uint64_t round = 0;
};
struct Transfer {
  ReplicaId target;
  MonotonicTime deadline{0};  // the transfer is given up then
  bool told = false;          // TimeoutNow was sent
  bool relief = false;        // its reason is the leader's slow disk
};
struct LeaderRole {
  Position no_op;               // the first entry of this term
  Position repaired_at;         // the end of its log when its state last became sound again
  std::vector<Progress> peers;  // all other members of the configuration, sorted by id
  MonotonicTime next_heartbeat{0};
  uint64_t round = 0;                    // number of the last heartbeat round
  std::deque<MonotonicTime> round_sent;  // when the latest rounds were sent; the last is `round`
  std::deque<PendingRead> reads;         // sorted by `index`
  std::optional<Transfer> transfer;
  bool lease_given_up = false;  // a TimeoutNow was sent in this term and may still arrive
  Position covered;             // the greatest that it has told a peer
};

class Core {
 public:
  // A replica that is the only voter begins an election at once, and leads when its vote is synced. But if the change
  // that made it the only voter may not be committed, it waits like all others. Any other replica answers no vote and
  // no pre-vote for election_timeout_min, because the restart has made it forget whether it promised a leader not to
  // vote (trap T52). REQUIRES: `restored` is as its fields say; otherwise the process ends.
  Core(const Options& options, RestoredState restored, MonotonicTime now);

  // --- Input ---

  // Call it at NextTick() or more often. It is cheap.
  void Tick(MonotonicTime now);
  // The latest time at which Tick must be called. Other calls may change it.
  MonotonicTime NextTick() const;

  // Handles a message. Before, the host checks group and start number and that message.to is this replica. It also
  // clears the echo of a heartbeat whose sender did not yet know this replica's latest start. Old, unknown or malformed
  // messages are ignored.
  //
  // For InstallSnapshot the host first calls WantsSnapshot() and fetches the data. It stores index, term and
  // configuration of that data in message.snapshot (the index may be greater than in the message), and only then calls
  // Step. The state machine must not change until Ready::snapshot says so. Data with a later term than the message is
  // ignored.
  void Step(const Message& message, MonotonicTime now);
  // Whether Step(message) would install the snapshot now. If not, pass the message to Step unchanged: the core answers
  // it, and without an answer the leader would only repeat it. Call this for each InstallSnapshot, even while fetching
  // another one, because it also counts as contact with the leader.
  bool WantsSnapshot(const Message& message, MonotonicTime now);
  // The host could not fetch the data for `message` (InstallSnapshot). Tells the leader, which tries again later.
  void SnapshotFailed(const Message& message);

  // Appends entries. Refused if `term` is not the current one, because the caller's checks were made under another
  // leader (trap T48), and before the first entry of this term is applied.
  ProposeResult Propose(Term term, std::vector<std::string> entries);
  ProposeResult Propose(Term term, std::string entry);
  // Appends a configuration. It may differ from the current one in one replica, which is added as learner or voter,
  // promoted, demoted or removed, or only in what it says about members. Refused until an entry of this term and the
  // last configuration are committed.
  ProposeResult ProposeConfiguration(Term term, const Configuration& configuration, MonotonicTime now);

  // Asks from which position on a read that starts now is linearizable. The answer is a ReadState with this `context`,
  // a number that the host chooses and never uses again. One round of heartbeats serves all waiting reads. A follower
  // asks its leader; that message may be lost, so the host must limit its wait. kNotReady: a new leader that has not
  // applied the first entry of its term, and could miss acknowledged writes (trap T47).
  Refusal ReadIndex(uint64_t context);

  // Transfers the leadership to `target`. With 0, the most up-to-date voter is chosen; among equals the one with the
  // next greater id, or the least id after the greatest. From here on there is no lease, and proposals are refused
  // until the transfer succeeds or is given up, after one election timeout and the target's syncs. The target must have a
  // state, and its disk must not be both slow and much slower than this one.
  Refusal TransferLeadership(ReplicaId target, MonotonicTime now);

  // Ends this replica's leadership without a successor.
  void StepDown(MonotonicTime now) { BecomeFollower(term(), ReplicaId(), now); }

  // Everything up to and including this sequence is synced.
  void Persisted(uint64_t sequence, MonotonicTime now);
  // The state machine has applied everything up to here. The position may go back only while the state is not sound: report
  // that of a fetched state before StateIsSound(true). REQUIRES: the entries up to there were handed out.
  void Applied(Position index);
  // Call it before Tick and Step, and at least ten times a second. A leader with a slow or hanging disk continues its
  // heartbeats, and transfers its leadership to a replica that is clearly faster (trap T56).
  void NoteDisk(const DiskSample& sample, MonotonicTime now) { disk_.Note(sample, now); }
  // While the host has further proposals, their messages will tell the followers of a new commit index.
  void ExpectProposals(bool has_more) {
    flush_ = flush_ || (expects_proposals_ && !has_more);
    expects_proposals_ = has_more;
  }
  // The host has heard that this peer was started again. Its clock may have restarted, so the leader no longer returns
  // the clock values of its earlier answers.
  void PeerStarted(ReplicaId peer);
  // With false, this replica neither votes nor begins elections: it rejoins after damage, or no peer has confirmed its
  // current start. True at start.
  void AllowVoting(bool allowed) { may_vote_ = allowed; }

  // The host no longer needs entries up to `index`, because the state machine is durable there. A follower that needs
  // them gets an InstallSnapshot message. Does nothing if they are already forgotten. REQUIRES: index <= applied.
  void Compact(Position index);
  // Frees the memory of the oldest entries, down to about `keep_bytes`, if they are synced and handed out to be applied.
  // A peer that lacks them later causes a Load.
  void Release(size_t keep_bytes) { log_.Release(std::min(synced_, handed_to_apply_), keep_bytes); }
  // The answer to a Load; each needs one, however late. No entries: they could not be read, and are asked for again.
  void Loaded(ReplicaId peer, std::vector<Entry> entries, MonotonicTime now);
  // With false, the state machine cannot apply the log: it is damaged, or waits for a peer's state. True at start.
  void StateIsSound(bool sound);
  // With true, this leader tells its peers what is covered. All their programs must be able to run without a state.
  void AllowCovering(bool allowed) { may_cover_ = allowed; }

  // --- Output ---

  // May return true although the next Ready is empty.
  bool HasReady() const;
  Ready TakeReady(MonotonicTime now);

  // --- State ---

  ReplicaId id() const { return options_.id; }
  Term term() const { return hard_state_.term; }
  HardState hard_state() const { return hard_state_; }
  RoleName role() const;
  bool IsLeader() const { return std::holds_alternative<LeaderRole>(role_); }
  ReplicaId leader() const;  // 0: unknown
  // This replica leads and has applied the first entry of its term. Before that it must serve nothing, because it could
  // miss acknowledged writes (trap T47).
  bool ReadyToServe() const;
  // Until when this leader may answer linearizable reads from its own state; nullopt: not now. Compare it with a fresh
  // clock just before reading the state. There is no lease during a transfer and, once TimeoutNow was sent, for the
  // rest of the term.
  std::optional<MonotonicTime> LeaseUntil() const;
  // When this replica last heard from a leader; a leader counts itself. nullopt: not since the start.
  std::optional<MonotonicTime> LeaderContact(MonotonicTime now) const;
  // The latest word of a leader. Within a term neither of its values decreases. nullopt: none since the start, or this
  // replica leads and no majority has answered a round of its term.
  std::optional<LeaderWord> Word(MonotonicTime now) const;

  // A replica without a state stores and acknowledges entries, and votes. It may lead, to pass on its log and then the
  // leadership.
  bool HasState() const { return sound_ && applied_ >= log_.base(); }
  // A majority of the voters has applied up to here and has a sound state, without this replica, as a leader has said
  // within the last election timeout. So the group does not depend on this replica for those entries: it may delete its
  // state, or pass a snapshot up to here to Step before it has the data. 0: unknown. After StateIsSound(false) it is 0 for a few
  // heartbeats, until that majority has answered anew. So two damaged replicas never rely on each other.
  Position Covered(MonotonicTime now) const;
  // A member may lack the entries after this position, so the host should keep them if it can.
  Position Needed() const;

  Position commit() const { return commit_; }
  Position applied() const { return applied_; }
  Position synced() const { return synced_; }
  Position first_index() const { return log_.first(); }
  Position last_index() const { return log_.last(); }
  // Total size of the entries in memory.
  size_t log_bytes() const { return log_.bytes(); }
  const LogView& log() const { return log_; }
  const DiskWatch& disk() const { return disk_; }
  // The current configuration, and the position of its entry (0: from the start).
  const Configuration& configuration() const { return configurations_.back().configuration; }
  Position configuration_index() const { return configurations_.back().index; }
  // The configuration that is valid at a position. REQUIRES: first_index() - 1 <= index <= last_index().
  const Configuration& ConfigurationAt(Position index) const;
  std::vector<PeerStatus> peers() const;

 private:
  friend class InvariantChecker;

  // A configuration and the first position at which it is valid.
  struct PlacedConfiguration {
    Position index;
    Configuration configuration;
  };
  // A sequence that the host has not yet reported as synced.
  struct Outstanding {
    uint64_t sequence;
    Position last;  // the last entry that is synced with it; lowered if a later truncation removes entries
    HardState hard_state;
  };

  // core.cc: dispatch, persistence, output
  void AnswerOlderTerm(const Message& message);
  void Send(Message message);
  void SendAnswer(Message message);
  void SendWhenPersisted(Message message);
  Message Answer(const Message& question, MessageType type) const;
  bool HardStateSynced() const { return synced_hard_state_ == hard_state_; }
  void CollectPersistence(Ready* ready);
  void CollectCommitted(Ready* ready);

  // election.cc: sections 3.4, 3.6, 4.2.3, 6.2, 9.6 of the thesis
  LeaderRole* Leader() { return std::get_if<LeaderRole>(&role_); }
  const LeaderRole* Leader() const { return std::get_if<LeaderRole>(&role_); }
  bool SoleVoter() const;
  bool CertainlyAlone() const;
  bool MayCampaign() const;
  bool IsVoter() const { return configuration().IsVoter(options_.id); }
  size_t Quorum() const { return configuration().voters.size() / 2 + 1; }
  MonotonicTime RandomTimeout();
  bool Sticky(MonotonicTime now) const;
  bool LogIsUpToDate(const Message& message) const;
  void BecomeFollower(Term term, ReplicaId leader, MonotonicTime now);
  void HearLeader(ReplicaId leader, MonotonicTime now);
  void Campaign(bool pre, bool transfer, MonotonicTime now);
  void CountPreVote(ReplicaId from, MonotonicTime now);
  void CountVote(ReplicaId from, MonotonicTime now);
  void CountRefusal(ReplicaId from, MonotonicTime now);
  void EnterTerm(HardState hard_state);
  void EndElection();
  void YieldTo(ReplicaId candidate, MonotonicTime now);
  void BecomeLeader(MonotonicTime now);
  void StepVote(const Message& message, MonotonicTime now);
  void StepPreVote(const Message& message, MonotonicTime now);
  void StepVoteAnswer(const Message& message, MonotonicTime now);
  void TickElection(MonotonicTime now);
  void TickLeader(MonotonicTime now);
  bool HeardQuorum(MonotonicTime now) const;
  uint64_t QuorumRound() const;
  // For a leader: nothing after this position is committed.
  Position MayBeCommitted() const { return std::max(commit_, Leader()->no_op); }

  // transfer.cc: section 3.10
  bool Answers(const Progress& peer, MonotonicTime now) const;
  // The best of the wanted voters that are fit to lead; null: none is.
  const Progress* BestSuccessor(const std::function<bool(const Progress&)>& wanted) const;
  const Progress* Reliever(MonotonicTime now) const;
  void TickTransfer(MonotonicTime now);
  void StartTransfer(const Progress& target, MonotonicTime now);
  void StepTimeoutNow(const Message& message, MonotonicTime now);
  void TellTransferTarget();
  void TellTimeoutNow(ReplicaId target);

  // replication.cc: sections 3.5, 3.6.2, 10.2.1
  ProposeResult CheckProposal(Term term) const;
  Position AppendAsLeader(EntryType type, Payload data, MonotonicTime now);
  void StepAppend(const Message& message, MonotonicTime now);
  void StepAppendAnswer(const Message& message, MonotonicTime now);
  void StepHeartbeat(const Message& message, MonotonicTime now);
  void StepHeartbeatAnswer(const Message& message, MonotonicTime now);
  void StepInstallSnapshot(const Message& message, MonotonicTime now);
  void StepSnapshotAnswer(const Message& message, MonotonicTime now);
  void NoteWord(const Message& message, MonotonicTime now);
  void TakeCommit(Position commit, Position limit);
  void TruncateFrom(Position index);
  void Install(const SnapshotReference& snapshot);
  void MatchReached(Progress* peer, Position index, MonotonicTime now);
  void AdvanceCommit(MonotonicTime now);
  // The greatest value that a majority of the voters has reached. The leader counts with `own`, if it is a voter.
  template <typename Value, typename Of>
  Value QuorumValue(Value own, Of of) const;
  void FlushAppends(MonotonicTime now);
  void SendAppends(Progress* peer, MonotonicTime now);
  void SendOneAppend(Progress* peer, std::vector<Entry> entries, MonotonicTime now);
  // Entries for the peer's next Append; none if they are only on disk.
  std::vector<Entry> NextEntries(const Progress& peer) const;
  Position CoveredWithout(const Progress& receiver, MonotonicTime now) const;
  void SendSnapshot(Progress* peer, MonotonicTime now);
  Progress* Peer(ReplicaId id);

  // configuration.cc: chapter 4
  Refusal CheckChange(const Configuration& next) const;
  bool KeepsEnoughStates(const Configuration& next) const;
  void NoteConfiguration(const Entry& entry);
  void ForgetConfigurationsFrom(Position index);
  void AdoptConfiguration(MonotonicTime now);
  void LeaveIfRemoved(MonotonicTime now);

  // read_index.cc: section 6.4
  void StepReadIndex(const Message& message);
  void StepReadIndexAnswer(const Message& message);
  void FlushReads(MonotonicTime now);
  void StartRound(MonotonicTime now);
  std::optional<MonotonicTime> WhenSent(uint64_t round) const;  // for a leader
  void ConfirmReads();
  void AnswerRead(const PendingRead& read, bool confirmed);
  void FailReads(LeaderRole* leader);

  Options options_;
  Random random_;
  DiskWatch disk_;

  HardState hard_state_;         // the term never decreases; the vote is set once in each term
  HardState synced_hard_state_;  // as of the last Persisted()
  LogView log_;
  // Never empty. The first is valid just before the log begins; then follows one for each configuration entry of the log.
  std::deque<PlacedConfiguration> configurations_;

  // applied_ <= handed_to_apply_ <= min(commit_, synced_), and commit_ <= log_.last().
  Position commit_;           // never decreases
  Position synced_;           // entries up to here are synced in this replica's log; decreases only by truncation
  Position handed_to_apply_;  // passed to the host in Ready::committed or Ready::snapshot
  Position applied_;
  // Entries up to here were passed to the host for its log. synced_ <= handed_to_persist_ <= log_.last().
  Position handed_to_persist_;
  std::optional<Position> truncate_from_;      // not yet passed to the host; if set, it is handed_to_persist_ + 1
  std::optional<SnapshotReference> snapshot_;  // not yet passed to the host
  HardState handed_hard_state_;
  std::deque<Outstanding> outstanding_;
  uint64_t sequence_ = 0;

  std::variant<FollowerRole, CandidateRole, LeaderRole> role_;
  MonotonicTime silent_until_;                        // answers no vote and no pre-vote before this time
  std::optional<MonotonicTime> last_leader_contact_;  // in any term, because the promise not to vote holds across terms
  // The votes for this replica in the current term, while it may win. They count even after it has begun to ask for pre-votes
  // again, because a slow disk may delay them for any time.
  std::optional<std::vector<ReplicaId>> votes_;
  std::optional<uint64_t> voted_directory_;  // Message::directory of the vote in hard_state_; unknown after a start
  std::vector<ReplicaId> yielded_to_;  // pre-candidates that this replica has waited for since the last term or leader
  std::optional<MonotonicTime> election_step_at_;  // when an election last advanced to a step that needs a sync
  int terms_without_leader_ = 0;
  std::optional<LeaderWord> word_;
  Position needed_;   // from the last heartbeat
  Position covered_;  // the same
  MonotonicTime covered_at_{0};
  bool sound_ = true;
  bool may_cover_ = false;
  bool may_vote_ = true;
  bool flush_ = false;  // a leader may have messages to send
  bool expects_proposals_ = false;

  std::vector<Message> messages_;
  std::vector<Message> messages_after_persist_;
  std::vector<ReadState> reads_;
  std::vector<Load> loads_;
  RoleChange noted_role_;
};

template <typename Value, typename Of>
Value Core::QuorumValue(Value own, Of of) const {
  std::array<Value, kMembersMax> values;
  size_t count = 0;
  if (IsVoter()) values[count++] = own;
  for (const Progress& peer : Leader()->peers) {
    if (configuration().IsVoter(peer.id)) values[count++] = of(peer);
  }
  std::sort(values.begin(), values.begin() + count, std::greater<>());
  return values[Quorum() - 1];
}

}  // namespace terrane::raft
