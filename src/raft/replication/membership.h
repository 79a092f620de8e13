// The members of the group, and whether this replica may vote.
//
// The configuration names the directory (incarnation) of each member. A replica that has lost its directory comes back
// with a new one, which has forgotten the replica's votes and answers. So the leader first makes the replica a learner
// with the new incarnation, for which it needs a quorum of the others. The replica becomes a voter again when its data
// is nearly up to date. So a forgotten promise never counts (trap T51).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "raft/core.h"
#include "raft/replication/identity.h"
#include "raft/replication/member.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

// Pure: decides from the core's configuration and from what peers have reported. The replica calls it under its mutex
// and carries out the results.
class Membership {
 public:
  struct Options {
    Identity identity;
    std::vector<Member> members;  // from this process's settings; their addresses replace those of the configuration
    std::string address;          // of this replica; "": the list of members need not name it
    uint32_t feature_level = kFeatureLevel;
    StartId start;         // of this process
    bool founder = false;  // this directory was created with the group
    MonotonicTime election_max{0};
  };
  // `core` must outlive this object.
  Membership(Options options, const raft::Core* core) : options_(std::move(options)), core_(*core) {}

  // --- This replica ---

  // Whether it is the only voter.
  bool Alone() const;
  // Whether the configuration must still name this replica's directory before the replica counts as a member. A founder
  // counts without that, unless the configuration names another directory.
  bool Joining() const;
  // A replica votes only after a peer has acknowledged its current start, because an old copy of the disk must not
  // vote.
  bool MayVote() const { return !Joining() && (acknowledged_ || Alone()); }
  // Whether it has to greet its peers.
  bool MustGreet() const { return !Alone() && (!acknowledged_ || Joining()); }
  // A peer has acknowledged this start. Returns false if that was known.
  bool Acknowledged() { return !std::exchange(acknowledged_, true); }

  // --- Other members ---

  std::string AddressOf(ReplicaId id) const;
  std::vector<ReplicaId> Others() const;
  // See ReplicatedLog::SetAddress. Returns false if that was known, or is of no member.
  bool Announce(const Member& member);
  // A peer has called. Returns true if this replica waits to be added and has no address of the peer; it then greets that
  // one too.
  bool NoteCaller(ReplicaId id);
  // Call it after each change of the configuration. Forgets the starts of directories that the configuration no longer
  // names. Returns the addresses of the other members.
  std::vector<Member> Adopt();

  enum class Sender {
    kMember,          // a member by the configuration; ReplicaDirectory::Hear must accept it too
    kJoining,         // its directory waits to be added; the batch contains nothing else
    kOtherDirectory,  // the configuration names another directory
  };
  Sender Judge(const PeerBatch& batch) const;
  // What batches say in the place of an epoch while the sender has heard of no leader yet.
  static constexpr uint32_t kNoEpoch = UINT32_MAX;
  // A founder writes one entry by itself.
  bool HasEmptyLog() const { return core_.last_index() <= Position(1); }
  // For a sender whose state has another epoch: whether one of the two is a new member that has not got the state yet.
  // Otherwise they belong to two groups with the same name.
  bool MayLackState(const PeerBatch& batch) const;

  // The greatest known start of the directory that the configuration names for `id`. This replica acknowledges it.
  StartId HeardOf(ReplicaId id) const;
  // Stores the start of `id`. Returns false if it was known.
  bool Hear(ReplicaId id, const StartId& start) { return std::exchange(heard_[id], start) != start; }
  // The feature level of a member's program; 0: not heard of since this process started.
  uint32_t LevelOf(ReplicaId id) const;
  void NoteLevel(ReplicaId id, uint32_t level) { levels_[id] = level; }
  // Why a peer applies no entries, as it last said; "": it does.
  std::string WhyHeldUp(ReplicaId id) const { return held_up_.contains(id) ? held_up_.at(id) : ""; }
  void NoteHeldUp(ReplicaId id, const std::string& why) { held_up_[id] = why; }
  // A peer has greeted with a directory that waits to be added.
  void NoteJoiner(ReplicaId id, const StartId& start, MonotonicTime now) { joining_[id] = {start, now}; }
  void ForgetJoiner(ReplicaId id) { joining_.erase(id); }

  // --- Changes, while this replica leads ---

  // Sets `next` to the configuration after the change. OK with *next unchanged: the member is already as requested.
  absl::Status CheckChange(MemberChange change, ReplicaId replica, const std::string& address,
                           raft::Configuration* next, MonotonicTime now, uint32_t state_level) const;

  // A change that the leader makes on its own.
  struct OwnChange {
    raft::Configuration next;
    std::string_view what;  // for the log; empty: not logged
    ReplicaId member;
  };
  // In the order in which to try them. Only one change can be under way.
  // `state_level` is the feature level of the state: a learner with an older program cannot become a voter.
  std::vector<OwnChange> PlanOwnChanges(MonotonicTime now, uint32_t state_level);

 private:
  struct Joiner {
    StartId start;
    MonotonicTime greeted_at{0};
  };

  // Whether a majority of `voters` has answered this leader recently. With `or_may`, voters that have not answered a
  // new leader yet count too.
  bool EnoughAnswer(const std::vector<ReplicaId>& voters, MonotonicTime now, bool or_may = false) const;
  std::optional<raft::Configuration> WithNewDirectory(ReplicaId id, const StartId& start, MonotonicTime now) const;
  // Whether a paired learner can become a voter now: another one is nearly up to date too, or has just become a voter.
  bool HasPartner(ReplicaId id, MonotonicTime now, uint32_t state_level) const;
  bool NearlyUpToDate(ReplicaId id, MonotonicTime now) const;

  const Options options_;
  const raft::Core& core_;
  bool acknowledged_ = false;
  std::set<ReplicaId> callers_;
  std::map<ReplicaId, std::string> announced_;
  std::map<ReplicaId, StartId> heard_;
  std::map<ReplicaId, uint32_t> levels_;
  std::map<ReplicaId, std::string> held_up_;
  // Peers whose directories wait to be added. An entry ends when the configuration names this directory, or when the
  // directory that it names is heard from. Waiting peers greet all the time, so one that was silent for an election
  // timeout is dropped.
  std::map<ReplicaId, Joiner> joining_;
};

}  // namespace terrane::replication
