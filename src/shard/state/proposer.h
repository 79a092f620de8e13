// Proposes entries for the shard's log and gives them hybrid times that grow along the log.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/base/ids.h"
#include "migration/ownership/ownership.h"
#include "raft/replication/replicated_log.h"
#include "shard/state/applier.h"
#include "shard/state/entries_in_flight.h"
#include "shard/state/validator_changes.h"
#include "shard/state/write_holds.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Thread-safe.
class Proposer {
 public:
  // Returns the endpoint to name in NOT_LEADER answers. May be null or return "".
  using LeaderEndpoint = std::function<std::string()>;

  // `hybrid` and `applier` must outlive this object.
  Proposer(HybridClock* hybrid, const Applier* applier, LeaderEndpoint leader_endpoint)
      : hybrid_(hybrid),
        applier_(applier),
        leader_endpoint_(std::move(leader_endpoint)),
        holds_(&applier->fsync_locks(), &applier->store()) {}

  // Sets the log, which may be opened later than the services. Before that, this replica does not lead.
  void SetLog(replication::ReplicatedLog* log) { log_.store(log); }

  // With false, this replica does not serve although it leads: a shard's only voter waits until the metadata service
  // has accepted its directory, which may be an old copy (trap T51).
  void SetAdmitted(bool admitted) { admitted_ = admitted; }

  // The term in which to propose, if this replica may read, latch and propose now. Otherwise NOT_LEADER.
  absl::StatusOr<Term> ServingTerm() const;
  // Null before SetLog. Not null if ServingTerm() has returned OK.
  replication::ReplicatedLog* log() const { return log_.load(std::memory_order_acquire); }

  // Whether entries of this feature level may be proposed: all replicas know them.
  bool Knows(uint32_t feature_level) const { return feature_level <= applier_->feature_level(); }
  // The same as a status. kUnavailable: this shard has not heard the cluster's level yet, or is about to follow it.
  // kFailedPrecondition names `what` and says to finish the upgrade.
  absl::Status CheckKnows(uint32_t feature_level, std::string_view what) const;
  // The metadata service has named the cluster's level.
  void SetClusterLevel(uint32_t feature_level) { cluster_level_ = feature_level; }

  // Takes over the time of another shard, so that all later entries of this log get later times. A target of a move does
  // so before it logs what the source has written: a new owner must never write an earlier time than the old one did.
  // kFailedPrecondition: that time is too far ahead of this replica's clock.
  absl::Status TakeOverTime(uint64_t time);
  // The same before the commit of a transaction that other shards have prepared. It also fails after SetClockIsAhead(true).
  absl::Status TakeOverPrepareTime(uint64_t time);
  // Whether LogWall() is more than a second ahead of the metadata service's clock, and other shards cannot learn that.
  void SetClockIsAhead(bool is_ahead) { clock_is_ahead_ = is_ahead; }

  // Returns the time at which a transaction reads: `asked`, or the present for 0. All entries that are proposed from now on
  // get later times. kFailedPrecondition: `asked` is too far ahead of this replica's clock.
  absl::StatusOr<uint64_t> ReadTime(uint64_t asked);
  // False: all entries up to `time` are applied. Otherwise calls `then` on the apply thread when they are, or when this
  // replica no longer leads.
  bool AwaitUpTo(uint64_t time, std::function<void()> then);
  const EntriesInFlight& in_flight() const { return in_flight_; }
  // No write that this shard has acknowledged has a later time.
  uint64_t WrittenUntil() const { return std::max(proposed_until_.load(), applier_->written_until()); }
  // Whether an entry such as a fence is proposed, but not applied yet.
  bool GateMayChange() const { return gate_changes_ > 0; }

  // See WriteHolds. The second REQUIRES a log.
  bool WritesAreLocked() { return log() != nullptr && holds_.IsLocked(*log()); }
  absl::Status CheckSpaceOfVoters() { return holds_.CheckVoters(*log()); }

  // The wall clock, but never earlier than the times in the log (HybridClock::Wall).
  WallTime LogWall() { return hybrid_->Wall(); }
  // See HybridClock::Present.
  WallTime Present() { return hybrid_->Present(); }

  // The metadata service has named the shard's lane. Entries and documents get their times from it.
  void SetLane(TimeLane lane) { lane_ = lane; }
  // A time for a document. Its entry gets a later one, so later leaders and owners go on from there.
  uint64_t NextTime() { return hybrid_->Next(lane_); }
  // A write takes it before it looks at a validator, and passes it to Propose.
  ValidatorChanges::Epoch ValidatorEpoch() const { return validator_changes_.Now(); }
  // A global index that begins FILLING counts as a validator, because only the leader checks for it too.
  bool ChangesValidator(const terrane::v1::SetIndexes& schema) const;

  // Proposes an entry and sets its hybrid_time. `done` is called once, on the apply thread (see
  // ReplicatedLog::Propose), or during this call if the shard's feature level is too low for the entry.
  //
  // `early` is used only for a write that can no longer be refused. That is so if the gate serves all its keys now, and no unapplied entry before it can change the gate's
  // answer, such as a fence or a write with a greater token.
  //
  // A write ends with kNotInLog if its collection gets a validator after `validated`. The proxy then sends it again.
  // So does a change of documents that WriteHolds does not admit.
  // `times` gets those of the changes before `early` or `done` is called. It may be null.
  void Propose(Term term, terrane::v1::ShardEntry entry, std::function<void(replication::ProposeResult)> done,
               replication::ReplicatedLog::Early early = {},
               ValidatorChanges::Epoch validated = ValidatorChanges::kLatest, EntryTimes* times = nullptr);

  // Proposes an entry that changes the ownership, in the current term. Calls `done` once, on the apply thread or during
  // this call, with the result, which may be a refusal, or with the log's error as StatusOf() returns it. Does not
  // block.
  void Propose(terrane::v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done);

  // The same, but blocks until the entry is applied or the time is over. kDeadlineExceeded: it may still be applied. Do
  // not call it on the apply thread.
  absl::StatusOr<EntryResult> ProposeAndWait(terrane::v1::ShardEntry entry, std::chrono::nanoseconds timeout);

  // Turns the result of a proposal into an error for its caller. kNotInLog becomes NOT_LEADER; also if too many
  // proposals are waiting, so the request may be repeated after a pause. kUnknown becomes OUTCOME_UNKNOWN.
  absl::Status StatusOf(const replication::ProposeResult& result) const;

 private:
  // Gives each change of a plain write a time of its own.
  void SetLaterTimes(TimeLane lane, terrane::v1::WriteEntry* write);
  absl::Status NotInLog(const absl::Status& why) const;
  // Whether the gate, by what is applied, serves all keys of the write, and the write has the recorded token. Recorded
  // tokens never decrease, so such a write does not change the gate's answers, whatever entries come before it.
  bool Serves(const terrane::v1::WriteEntry& write) const;
  // Whether a unique index or the write gate may refuse the write when it is applied. Both change only by entries that
  // count as gate_changes_.
  bool MayBeRefused(const terrane::v1::WriteEntry& write) const;

  HybridClock* const hybrid_;
  const Applier* const applier_;
  const LeaderEndpoint leader_endpoint_;
  std::atomic<replication::ReplicatedLog*> log_{nullptr};
  std::atomic<TimeLane> lane_{TimeLane()};
  std::atomic<bool> admitted_{true};
  std::atomic<bool> clock_is_ahead_{false};
  std::atomic<uint32_t> cluster_level_{0};  // 0: not heard yet
  std::mutex order_;                        // held from choosing a time until the entry is in the log's queue
  // The number of proposed entries that may change the gate's answers and are neither applied nor refused. Increased
  // only under order_; decreased after the ownership is published. A new leader begins with 0, because it has applied
  // all entries of older terms.
  std::atomic<int64_t> gate_changes_{0};
  std::atomic<uint64_t> proposed_until_{0};  // the time of the last entry that is no reservation
  EntriesInFlight in_flight_;
  WriteHolds holds_;
  ValidatorChanges validator_changes_;  // guarded by order_, as far as it needs a lock
};

}  // namespace terrane::shard
