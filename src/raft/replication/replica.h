// The implementation of ReplicatedLog. It connects the Raft core with threads, files and peers.
//
//   loop                      handles time, messages from peers, and greetings
//   writer (log_writer.h)     does one write and one sync at a time. Then it reports Persisted() to the core and
//                             passes on the proposals that have waited
//   apply (apply_thread.h)    runs the state machine and all callbacks
//   loader (log_loader.h)     reads old entries for peers, and checks the log's files
//   peers                     stores the starts of peers, so that the loop waits for no disk
//   fetcher                   fetches a checkpoint when one is needed, one at a time
//
// These threads and all proposers call the core one at a time, under mutex_. DriveLocked() passes its decisions on, in
// order, before the mutex is released. No I/O happens under the mutex.
//
// Proposals that arrive during a write wait and are written together by the next one.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "common/runtime/core_stripes.h"
#include "common/runtime/executor.h"
#include "raft/core.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/checkpoint_fetcher.h"
#include "raft/replication/conditions.h"
#include "raft/replication/disk_gauge.h"
#include "raft/replication/early_answers.h"
#include "raft/replication/freshness.h"
#include "raft/replication/gathering.h"
#include "raft/replication/identity.h"
#include "raft/replication/log_loader.h"
#include "raft/replication/log_writer.h"
#include "raft/replication/membership.h"
#include "raft/replication/outgoing_checkpoints.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

// What Open has found or created (recovery.cc).
struct Recovery {
  std::unique_ptr<ReplicaDirectory> directory;
  std::unique_ptr<LogFile> file;
  raft::RestoredState state;
  std::optional<std::string> lacks_state;  // why (state_mark.h)
};
absl::StatusOr<Recovery> Recover(const ReplicatedLog::Options& options, StateMachine* machine);

// Marks that a fetched checkpoint is replacing the state. Written before the installation and removed after it
// (recovery.cc).
absl::Status WriteInstallMarker(FileSystem* file_system, const ReplicaDirectory& directory,
                                const raft::SnapshotReference& snapshot);
absl::Status RemoveInstallMarker(FileSystem* file_system, const ReplicaDirectory& directory);
std::filesystem::path IncomingCheckpoint(const ReplicaDirectory& directory);

class Replica : public ReplicatedLog, private PeerReceiver {
 public:
  Replica(Options options, StateMachine* machine, Recovery recovery);
  ~Replica() override;
  void Start();

  using ReplicatedLog::Propose;
  void Propose(Term term, std::string data, std::function<void(ProposeResult)> done, Early early) override;
  LeaderState Leader() const override;
  void ReadIndex(std::function<void(absl::Status)> done) override;
  bool HasLease() const override;
  void Hurry() override { apply_.Hurry(); }
  Position Applied() const override { return apply_.applied(); }
  Position Committed() const override { return Position(published_commit_.load()); }
  void CutLog(std::function<void(absl::Status)> done) override;
  bool StateIsDamaged(const absl::Status& why) override;
  std::string ToleratedDamage() const override;
  void DamageIsGone(const std::string& damage) override;
  absl::Status TransferLeadership(ReplicaId to) override;
  void ChangeMember(MemberChange change, ReplicaId replica, const std::string& address,
                    std::function<void(absl::Status)> done) override;
  void SetAddress(const Member& member) override;
  std::vector<MemberStatus> Members() const override;
  Position ConfigurationPosition() const override;
  std::optional<MonotonicTime> LeaderContact() const override;
  LogStatistics Statistics() const override;
  v1::ReplicaCondition Condition() const override;
  void Stop() override;

 private:
  struct WaitingProposal {
    Term term;
    std::string data;
    std::function<void(ProposeResult)> done;
    Early early;
  };
  // The checkpoint that this replica fetches (replica_checkpoints.cc).
  struct Copy {
    std::optional<raft::Message> offer;  // the leader's last InstallSnapshot, until the log has that position
    std::optional<Checkpoint> fetched;   // complete
    bool fetching = false;               // the fetcher's thread is busy
    bool installing = false;
    bool no_room = false;  // the last fetch has failed for that
    MonotonicTime next_fetch{0};
  };
  // Set while the state cannot continue (replica_state.cc).
  struct StateRepair {
    std::string why;                 // empty: the state is sound
    std::optional<Position> needed;  // the checkpoint must be at this position or later; set soon after `why`
    bool whole = false;              // the state is damaged, but entries could still be applied to it
    bool tidied = false;             // what was set aside is deleted
    bool dropped = false;            // so is the state
    bool busy = false;               // the apply thread is deleting, or about to continue
  };

  MonotonicTime Now() const { return options_.clock->Now(); }

  // --- replica.cc; functions named "Locked" require mutex_ ---
  void DriveLocked();
  void GatherProposalsLocked(size_t open);
  void OnPauseEnded();
  void FeedProposalsLocked();
  void HandleReadyLocked(raft::Ready ready);
  void NoteRoleLocked(const raft::RoleChange& role);
  void FlushPendingLocked();
  void TellSyncedLocked();
  void TellLocked(PendingProposal* proposal);
  void RefuseLocked(std::function<void(ProposeResult)> done, Term term, absl::Status status);
  void FailEverythingLocked(const absl::Status& why);
  void PublishLocked();
  // Requires published_mutex_.
  void Publish(const LeaderState& state, std::optional<MonotonicTime> lease_until);
  void WakeLoop();
  absl::Status NotLeaderLocked() const;
  void OnSynced(uint64_t sequence, std::vector<raft::Message> messages);
  void OnApplied(Position position);
  void AnnounceLeader();
  // Handles an error of the log's files. With damage, the replica starts again from its peers; anything else is fatal.
  void FailLog(const absl::Status& status, std::string_view context);
  void Fatal(absl::Status status);

  // --- replica_log.cc ---
  CutWish UsualCutLocked() const;
  bool FlushIsDueLocked() const;
  void MaintainLogLocked(MonotonicTime now);
  void FlushIfDue();
  absl::Status NoteDurable(const absl::StatusOr<Position>& durable);
  void FlushAndCut(uint64_t damaged_segment, std::function<void(absl::Status)> done);
  // `done` may be null.
  void CutLocked(const CutWish& wish, std::function<void(absl::Status)> done);
  void OnLoaded(const raft::Load& load, std::vector<raft::Entry> entries);
  void OnLogDamaged(const LogPlace& place, const absl::Status& why);

  // --- replica_condition.cc ---
  void AskOwnerForCondition();
  void AvoidBrokenLinksLocked(MonotonicTime now);
  v1::ReplicaCondition ConditionLocked() const;

  // --- replica_members.cc ---
  void AdoptConfigurationLocked();
  void RefuseLocked(const PeerBatch& batch, std::string_view why);
  void FollowOtherDirectoryLocked(PeerBatch batch);
  void MaintainMembersLocked(MonotonicTime now);
  absl::Status ProposeMembersLocked(const raft::Configuration& next, MonotonicTime now, Position* position);
  void Rejoin(absl::Status why);

  // --- replica_peers.cc ---
  void OnBatch(PeerBatch batch) override;
  void Loop();
  MonotonicTime LoopDeadlineLocked(MonotonicTime now) const;
  // False: the loop must take it.
  bool TakeAtOnce(PeerBatch* batch);
  void TakeBatches(std::deque<PeerBatch> batches);
  bool MustHold();
  void Hold(PeerBatch* batch);
  void TakeBatch(PeerBatch batch);
  bool CheckAcknowledged(PeerBatch* batch);
  void HoldUntilStoredLocked(PeerBatch* batch);
  void StorePeers();
  void StepLocked(raft::Message message, MonotonicTime now);
  void SendLocked(std::vector<raft::Message> messages);
  PeerBatch MakeBatchLocked(ReplicaId to);
  void SendBatchLocked(ReplicaId to, bool greeting, bool urgent, std::vector<raft::Message> messages);
  void GreetLocked(MonotonicTime now);
  void NoteDiskLocked(MonotonicTime now);

  // --- replica_checkpoints.cc ---
  void StepSnapshotLocked(raft::Message message, MonotonicTime now);
  void DriveCopyLocked(MonotonicTime now);
  std::vector<ReplicaId> FetchPeersLocked() const;
  void OnFetched(absl::StatusOr<Checkpoint> checkpoint);
  void DiscardFetchedLocked();
  void UseFetchedLocked(MonotonicTime now);
  bool AcceptOfferLocked(const Checkpoint& checkpoint, MonotonicTime now);
  void EndCopyLocked(Position position);
  void DescribeCopyLocked(v1::ReplicaCondition* condition) const;
  absl::Status Install(const raft::SnapshotReference& snapshot);
  absl::Status Installed(const raft::SnapshotReference& snapshot);
  void OnCheckpointWanted(ReplicaId by, Position at_least, const std::string& id,
                          std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) override;
  LogStanding Standing() const override;
  absl::Status PrepareLoneStart(Position last) override;
  absl::Status DescribeCheckpoint(Position applied, Checkpoint* checkpoint) const;
  void MaintainOutgoing();

  // --- replica_state.cc: the state machine needs a checkpoint while the log continues ---
  void OnNeedsCheckpoint(Position position, const absl::Status& why);
  void OnNeedsNewerProgram(const absl::Status& why);
  void OnDamaged(const absl::Status& why);
  // Stops applying and serving.
  void LackStateLocked(std::string_view why);
  // The same for a damaged state.
  void GiveUpStateLocked(const std::string& why);
  bool MayHaveSoundPeerLocked() const;
  void DriveStateLocked(MonotonicTime now);
  void LeadWithoutStateLocked(MonotonicTime now);
  void ContinueWithDamage();
  bool MakeRoomLocked(MonotonicTime now);
  absl::Status ReplaceState(const std::filesystem::path& checkpoint, Position position);
  // The state machine has a state at `position`. Call it on the apply thread.
  void ResumeApplyingLocked(Position position);
  void InstallState(const Checkpoint& checkpoint);

  const Options options_;
  StateMachine* const machine_;
  const std::unique_ptr<ReplicaDirectory> directory_;  // Hear() is called under intake_
  FileSystem* const file_system_;
  const StartId start_;
  DiskGauge disk_;

  mutable std::mutex mutex_;
  raft::Core core_;
  std::deque<WaitingProposal> waiting_;     // not yet given to the core, because a write is running
  std::atomic<uint64_t> pending_bytes_{0};  // of unanswered proposals, including those with apply_
  std::deque<PendingProposal> pending_;     // in this leader's log, by position; all have leading_term_
  std::optional<Term> leading_term_;        // set while the core leads
  size_t want_synced_ = 0;                  // how many of pending_ wait for that (Early::when_synced)
  uint64_t handed_sequence_ = 0;            // last sequence given to the writer
  uint64_t persisted_sequence_ = 0;         // last sequence that the writer has finished; <= handed_sequence_
  Gathering gathering_;
  uint64_t gathered_after_ = 0;              // how many entries the writer had written when it last began
  raft::Configuration noted_configuration_;  // last one that was given to the writer and adopted
  uint64_t next_read_ = 1;
  std::vector<std::function<void(absl::Status)>> new_reads_;  // since the last DriveLocked(); one round serves all
  std::unordered_map<uint64_t, std::vector<std::function<void(absl::Status)>>> reads_;  // by their number in the core
  Membership membership_;
  Freshness freshness_;
  Conditions conditions_;
  CommitTimes commit_times_;
  v1::ReplicaCondition described_;     // by Options::describe
  MonotonicTime next_description_{0};  // loop thread only
  bool disk_slow_ = false;             // it was logged
  MonotonicTime next_greeting_{0};
  uint64_t greetings_ = 0;
  bool closed_ = false;            // Stop has begun: the core is not called any more
  bool finished_ = false;          // Stop has ended: calls are answered on the calling thread
  std::atomic<bool> dead_{false};  // set after Fatal

  // What other threads read without mutex_:
  mutable std::mutex published_mutex_;
  LeaderState published_;
  std::optional<Term> served_term_;  // OnLeaderStart was called for this term; guarded by published_mutex_
  CoreStripes<LeaderState> leader_;  // like published_, for requests
  static constexpr MonotonicTime kNoLease = MonotonicTime::min();
  std::atomic<MonotonicTime> lease_until_{kNoLease};  // written under published_mutex_
  std::atomic<uint64_t> published_commit_{0};
  std::atomic<uint64_t> published_first_{0}, published_last_{0}, published_entry_bytes_{0};
  std::atomic<uint64_t> leader_changes_{0}, snapshots_installed_{0};

  // Input for the loop:
  std::mutex intake_;  // held while batches are taken, so that they keep their order
  std::mutex inbox_mutex_;
  std::condition_variable inbox_wake_;
  std::deque<PeerBatch> inbox_;
  uint64_t inbox_bytes_ = 0;
  bool wake_loop_ = false;
  bool stop_loop_ = false;
  std::atomic<int64_t> loop_deadline_{0};
  // Appends that wait because too many entries are not applied yet, in order, together with those that have arrived
  // since. Under intake_.
  std::deque<PeerBatch> held_;
  std::atomic<uint64_t> held_bytes_{0};
  std::atomic<bool> holding_{false};

  Copy copy_;                                         // under mutex_
  CheckpointFetcher fetcher_;                         // under mutex_
  StateRepair repair_;                                // under mutex_, like the next three
  std::string last_damage_ = options_.why_set_aside;  // this one and the next: for the condition
  MonotonicTime repaired_at_ = Now();
  std::string tolerated_damage_;      // with which this leader serves; "": none
  std::optional<Term> spoiled_term_;  // it has lost its state while it served in this term, and serves no more in it
  MonotonicTime step_down_at_{0};     // for a leader that can neither serve nor transfer its leadership
  std::string held_up_;  // why nothing is applied until a start with a newer program; "": it is; under mutex_
  OutgoingCheckpoints outgoing_;
  std::atomic<uint32_t> state_level_;  // feature level of the state machine
  Position handed_to_apply_;           // the last entry given to the apply thread

  bool cutting_ = false;                // under mutex_, like the next five
  Position durable_;                    // the state is durable at least up to here
  uint64_t next_flush_bytes_ = 0;       // of LogWriter::bytes_begun
  std::optional<Position> replay_end_;  // of a long replay after the start, until a flush has followed it
  MonotonicTime next_flush_{0};
  MonotonicTime next_cut_{0};
  std::atomic<bool> removing_damage_{false};
  std::set<ReplicaId> complained_;  // under intake_: peers whose refusal was logged
  EarlyAnswers early_answers_;      // run it without mutex_
  std::deque<PeerBatch> unstored_;  // wait until their senders' starts are stored; under mutex_
  Executor peers_writer_{"peers", 1};
  ApplyThread apply_;
  LogWriter writer_;
  LogLoader loader_;
  std::thread loop_;
};

}  // namespace terrane::replication
