// A replica of a Raft group. It runs the Raft core (src/raft), stores the log in a directory, exchanges messages with
// its peers, and drives a StateMachine. Each terrane-shard and terrane-meta has one.
//
// It has three main threads: a loop for the core; a log writer, which does one write and one sync at a time while
// further entries collect for the next one; and the apply thread, for the state machine and all callbacks. Nothing is
// acknowledged or applied before it is synced in this replica's log.
#pragma once

#include <any>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/base/ids.h"
#include "common/limits/feature_level.h"
#include "raft/replication/state_machine.h"
#include "terrane/v1/condition.pb.h"

namespace terrane::replication {

class FileSystem;
class Transport;

// Whose directory it is. Stored in the directory at the first start and checked at each later one.
struct Identity {
  std::string cluster;  // id of the cluster
  std::string group;    // name of the Raft group: the shard's name, or "meta"
  ReplicaId replica;    // begins with 1; unique in the group
};

struct Member {
  ReplicaId replica;
  std::string address;  // host:port of its RaftTransport service
};

struct Timeouts {
  std::chrono::milliseconds heartbeat{50};
  std::chrono::milliseconds election_min{300};
  std::chrono::milliseconds election_max{600};
  // If its disk takes longer than this, a leader transfers the leadership to a replica that is clearly faster.
  std::chrono::milliseconds slow_disk{300};
};

// What has become of a proposal.
enum class ProposeOutcome {
  kApplied,   // in the log and applied here; `status` and `value` come from the state machine
  kNotInLog,  // not in the log, and never will be; it can be sent again (to `leader`, if known)
  kUnknown,   // it may be applied some day or never; find out before doing anything that depends on it
};

struct ProposeResult {
  ProposeOutcome outcome = ProposeOutcome::kNotInLog;
  // kApplied: the state machine's result. kNotInLog: kUnavailable, also if too many proposals are waiting here, so send
  // it again after a while; or kInvalidArgument, the entry is too large. kUnknown: kAborted.
  absl::Status status;
  std::any value;                   // for kApplied only
  Position position;                // for kApplied only
  Term term;                        // of the proposal
  std::optional<ReplicaId> leader;  // the replica that probably leads now
};

struct LeaderState {
  bool is_leader = false;  // elected; may accept proposals for `term`
  // It has also applied the first entry of its term. Only now it may read, latch and propose (trap T47: before that it
  // could miss acknowledged writes).
  bool ready_to_serve = false;
  Term term;                        // the current term
  std::optional<ReplicaId> leader;  // last known leader of `term`; may be this replica

  bool operator==(const LeaderState&) const = default;
};

// A change of the group's members. Changes are made one at a time (chapter 4 of Ongaro's thesis).
enum class MemberChange {
  kAdd,  // as a learner; the leader makes it a voter once its data is nearly up to date
  // As a learner; the leader makes it a voter together with another such learner, so that the number of voters stays
  // odd. A second voter alone would only make the group weaker.
  kAddPaired,
  kAddNonVoter,  // as a learner that stays one
  kPromote,      // makes a learner a voter now
  kRemove,
};

// What is known about a member. Positions and `silent` are set only on a leader.
struct MemberStatus {
  ReplicaId replica;
  std::string address;
  bool voter = false;
  bool non_voter = false;  // a learner that stays one
  bool leads = false;
  Position match;         // its log is known to equal the leader's up to here
  Position applied;       // as it reported
  bool fetching = false;  // it fetches a checkpoint, because the log no longer has what it lacks
  std::chrono::milliseconds silent{0};
  uint32_t feature_level = 0;  // of its program, as it last said; 0: not heard of since this replica started
  uint64_t group = 0;          // MemberRecord::group
  std::string held_up;         // LogStatistics::held_up, as it last said
  std::optional<v1::ReplicaCondition> condition;  // as it last said; followers hear only of their leader's
  std::chrono::milliseconds lag{0};               // age of the oldest committed entry that it has not applied
};

struct LogStatistics {
  uint64_t batches = 0;         // number of log writes, each with a sync
  uint64_t entries = 0;         // written to the log
  uint64_t bytes_written = 0;   // including padding
  uint64_t leader_changes = 0;  // how often this replica has become the leader
  uint64_t snapshots_installed = 0;
  uint64_t segments = 0;
  uint64_t log_bytes = 0;     // total size of the segments
  uint64_t incarnation = 0;   // of the directory
  uint64_t start_number = 0;  // of the current start
  Position first;             // first position in the log
  Position last;              // last position in the log; synced
  Position committed;
  Position applied;
  std::chrono::microseconds last_sync{0};
  uint64_t copy_received_bytes = 0;  // of all checkpoints that it has fetched
  uint64_t entry_bytes = 0;          // size of the log's entries in memory
  uint64_t pending_bytes = 0;        // size of unanswered proposals
  uint64_t unapplied_bytes = 0;      // size of entries that wait for the state machine
  uint64_t held_bytes = 0;           // size of the leader's messages that wait for the state machine
  // Why this replica applies no entries (StateMachine, NeedsNewerProgram). Empty: it does.
  std::string held_up;
};

class ReplicatedLog {
 public:
  struct Options {
    std::filesystem::path directory;  // created if missing; contains LOCK, identity, log/ and checkpoints/
    Identity identity;
    // The first members of the group, including this replica. A single member leads at once and needs no transport. At
    // a later start, addresses given here replace those that the group knows.
    std::vector<Member> members;
    // If the directory is empty, this replica joins an existing group. It has no vote and no log, and waits until a
    // leader adds it: by ChangeMember or, if the group knew it with another directory, on its own. No effect if the
    // directory is not empty.
    bool join = false;
    // host:port of this replica. If it is set, the leader writes its own one into the list of members, so that replicas
    // that join later find it. Empty: all replicas have the addresses in their settings.
    std::string address;
    uint32_t feature_level = kFeatureLevel;  // of this program; other values are for tests
    Timeouts timeouts;
    uint64_t segment_bytes = 8 << 20;
    // When the log has this size, the state machine is asked to make its state durable, and old segments are removed.
    uint64_t keep_bytes = 32 << 20;
    // Entries that a member lacks stay until the log has this size, or the disk fills; from feature level 20 on. 0: a tenth
    // of the disk.
    uint64_t keep_for_members_bytes = 0;
    // Below that level, they stay only while the member fetches a checkpoint, and up to this size. Older programs read the
    // whole log into memory.
    uint64_t keep_for_fetch_bytes = 256 << 20;
    // Between the checks of two segments in the background.
    std::chrono::milliseconds check_pause{2000};
    // The newest applied entries stay in memory up to this size. A peer gets older ones from the disk.
    uint64_t memory_bytes = 32 << 20;
    uint64_t max_entry_bytes = 48 << 20;
    uint64_t max_batch_bytes = 4 << 20;  // a batch takes further proposals until it has this size
    // The next four values limit memory, in bytes. Each can be exceeded by one item.
    // Unanswered proposals on this replica, because disk, majority or state machine are slow. Further ones are refused
    // (kNotInLog).
    uint64_t max_pending_bytes = 64 << 20;
    // Committed entries that wait for the state machine. Beyond this a follower accepts no more entries. Its leader
    // stops sending when its limit for unanswered messages is reached, and continues with the other followers.
    uint64_t max_unapplied_bytes = 64 << 20;
    // Waiting messages from peers. Further ones are dropped, and Raft sends them again.
    uint64_t max_inbox_bytes = 64 << 20;

    // A checkpoint is fetched only if this much of the disk stays free; 0: DefaultDiskReserve.
    uint64_t disk_reserve_bytes = 0;
    // The state machine copies the files of a checkpoint that it installs, so they need twice the room.
    bool copies_checkpoints = false;
    // What the state machine has in memory and must still write to the disk. If it is set, a follower takes no entries while
    // its disk is nearly full. Called on a thread of its own; may block.
    std::function<uint64_t()> unflushed_bytes;

    // Old data that may be deleted if a checkpoint has no room otherwise, and the group does not depend on it.
    std::vector<std::filesystem::path> set_aside;
    std::string why_set_aside;  // if that happened just before this start
    // Compares a file of a checkpoint with its own checksums, before it is sent. kDataLoss: it is damaged. Called on any
    // thread, also after Stop. Null: InstallCheckpoint checks all.
    std::function<absl::Status(const std::filesystem::path&)> check_file;

    Clock* clock = Clock::System();
    HybridClock* hybrid = nullptr;      // see election_time.h; null: elections carry no time
    FileSystem* file_system = nullptr;  // null: this machine's
    Transport* transport = nullptr;     // required if there are several members; must outlive the log
    // Of the state; it tells a rebuilt group from the one that it replaces. Must not block. Null: 0.
    std::function<uint32_t()> epoch;
    // Adds what only the owner knows to this replica's condition. Called a few times a second; must not block.
    std::function<void(v1::ReplicaCondition*)> describe;
    // Called at most once, on any thread: when a write or sync fails, the state machine fails, or this turns out to be
    // the wrong disk. Nothing is written, sent or acknowledged after that. Null: logs the error and ends the process
    // with exit code 70. If the function returns, as in tests, every later call gets kUnavailable.
    std::function<void(const absl::Status&)> on_fatal;
    // Called instead of on_fatal, in a group of several members, if this directory is unusable but the group continues.
    // Either it is empty although a peer knows this replica with data (trap T51: it may have forgotten votes), or its
    // log is damaged. The owner sets it aside and opens an empty one with `join`. Null: on_fatal is called.
    std::function<void(const absl::Status&)> on_rejoin;
  };

  // Opens the directory and starts the threads. Returns before a leader is known. Errors:
  //   kFailedPrecondition  the directory belongs to another replica, is in use, or was written by a newer version
  //   kDataLoss            the log is damaged in a way that no power cut explains; the message names file and offset.
  //                        Or log and state machine do not fit together; the message names both positions
  //   others               an I/O error
  // `machine` must outlive the log. Its functions, such as OnLeaderStart, may be called before Open returns. If they
  // need the log, pass `opened`: it is called with the log before all others.
  static absl::StatusOr<std::unique_ptr<ReplicatedLog>> Open(Options options, StateMachine* machine,
                                                             std::function<void(ReplicatedLog*)> opened = nullptr);

  // Calls Stop().
  virtual ~ReplicatedLog() = default;

  // All functions below are thread-safe, do not block, and may be called from callbacks.

  // Proposes `data` as the next entry. `term` is the term in which the caller took its latches: Leader().term at that
  // time, with ready_to_serve. In any other term the proposal is refused, because it could overwrite newer writes (trap
  // T48). `done` is called exactly once, on the apply thread. Calls for entries in the log come in log order: when the
  // entry is applied, or when this replica can no longer know the outcome (kUnknown). A proposal that does not get into
  // the log is answered at once, with kNotInLog.
  //
  // `early`, if it has a function, is called at most once, in log order and before `done`. It may run on any thread of
  // the log, also while `done` of an earlier proposal runs.
  struct Early {
    // The entry is committed, but perhaps not yet applied.
    std::function<void()> tell;
    // Call it already when the entry is on this leader's disk. It can then still be lost with this replica.
    bool when_synced = false;
  };
  virtual void Propose(Term term, std::string data, std::function<void(ProposeResult)> done, Early early) = 0;
  void Propose(Term term, std::string data, std::function<void(ProposeResult)> done) {
    Propose(term, std::move(data), std::move(done), {});
  }

  virtual LeaderState Leader() const = 0;

  // Calls `done` on the apply thread. OK means: this replica has applied everything that was acknowledged before this
  // call, and still led at some time after it. So a read that starts now is linearizable. kUnavailable: it does not
  // lead or is not ready. One round of messages serves all waiting calls.
  virtual void ReadIndex(std::function<void(absl::Status)> done) = 0;

  // For how long a read may be answered without ReadIndex: this replica leads and is ready, and no other one can lead,
  // because a majority has recently promised to elect none (leases, docs/internals/raft.md). Cheap.
  virtual std::chrono::nanoseconds LeaseLeft() const = 0;
  bool HasLease() const { return LeaseLeft().count() > 0; }

  // Committed entries may wait a moment, so that many are applied together. Call this if a request waits for their effect
  // without a `done` or a ReadIndex of its own.
  virtual void Hurry() {}

  // Positions of the last entry that is applied here, and of the last one that is known to be committed.
  virtual Position Applied() const = 0;
  virtual Position Committed() const = 0;

  // Makes the state durable now and removes the log before it. `done` is called on the apply thread.
  virtual void CutLog(std::function<void(absl::Status)> done) = 0;

  // The owner has found damage in the state. Returns true if this replica now replaces it by a peer's state; it keeps its
  // log and its vote, and serves nothing meanwhile. False: no other replica has a sound state, so this one continues.
  virtual bool StateIsDamaged(const absl::Status& /*why*/) { return false; }
  // The damage with which this leader continues. Empty: there is none.
  virtual std::string ToleratedDamage() const { return ""; }
  // The owner has read that part of the state again, and found it sound. So peers may fetch the state.
  virtual void DamageIsGone(const std::string& /*damage*/) {}

  // Transfers the leadership to `to` or, with 0, to the most up-to-date voter. Use it before a planned stop. Does
  // nothing if this replica does not lead. kFailedPrecondition: no voter answers that has a state and a good enough disk.
  virtual absl::Status TransferLeadership(ReplicaId to = ReplicaId()) = 0;

  // Adds, promotes or removes a member, after a change that may still be under way. `done` is called once, on the apply
  // thread, when the change is committed and applied here. OK if the member is already as requested. `address` is for
  // kAdd: host:port of the new member's RaftTransport service. Errors:
  //   kUnavailable         this replica does not lead, or no longer; the change may still be made
  //   kFailedPrecondition  the learner's data lags too far behind, or too few voters would answer
  //   kNotFound            kPromote: there is no such member
  virtual void ChangeMember(MemberChange change, ReplicaId replica, const std::string& address,
                            std::function<void(absl::Status)> done) = 0;
  // A member has announced this address. It replaces those of the options and of the list of members. A leader writes it into
  // that list.
  virtual void SetAddress(const Member& /*member*/) {}
  // The members by the current configuration, which may not be committed yet.
  virtual std::vector<MemberStatus> Members() const = 0;
  // Log position of the last committed configuration. Grows with each change.
  virtual Position ConfigurationPosition() const = 0;
  // At this time the replica had heard from a leader (itself counts) and had applied everything that was then known to
  // be committed. So its state is at most about this old. nullopt: never.
  virtual std::optional<MonotonicTime> LeaderContact() const = 0;

  virtual LogStatistics Statistics() const = 0;
  virtual v1::ReplicaCondition Condition() const { return {}; }

  // Stops the threads. Waits for the current write and starts no other. Waiting proposals get kUnknown or kNotInLog.
  // Later calls are answered at once, on the calling thread. May be called twice, but not from a callback.
  virtual void Stop() = 0;
};

}  // namespace terrane::replication
