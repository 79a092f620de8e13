// Replica: carries out what Membership decides.
#include <algorithm>
#include <utility>

#include "common/base/start_number.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/lone_start.h"
#include "raft/replication/replica.h"

namespace terrane::replication {
namespace {

std::string_view NameOf(MemberChange change) {
  switch (change) {
    case MemberChange::kAdd:
    case MemberChange::kAddPaired:
    case MemberChange::kAddNonVoter:
      return "add";
    case MemberChange::kPromote:
      return "promote";
    case MemberChange::kRemove:
      return "remove";
  }
  return "";
}

}  // namespace

// --- Members ---

std::vector<MemberStatus> Replica::Members() const {
  std::lock_guard lock(mutex_);
  const raft::Configuration& configuration = core_.configuration();
  const MonotonicTime now = Now();
  const std::vector<raft::PeerStatus> peers = core_.peers();
  const uint64_t group = GroupOf(configuration);
  std::vector<MemberStatus> members;
  for (const std::vector<ReplicaId>* list : {&configuration.voters, &configuration.learners}) {
    for (ReplicaId id : *list) {
      MemberStatus member;
      member.replica = id;
      member.address = membership_.AddressOf(id);
      member.voter = configuration.IsVoter(id);
      member.non_voter = IsNonVoter(configuration, id);
      member.leads = core_.leader() == id;
      member.feature_level = membership_.LevelOf(id);
      member.group = group;
      member.held_up = id == options_.identity.replica ? held_up_ : membership_.WhyHeldUp(id);
      if (id == options_.identity.replica) {
        member.match = core_.synced();
        member.applied = core_.applied();
        member.condition = ConditionLocked();
      } else {
        member.condition = conditions_.Of(id);
      }
      for (const raft::PeerStatus& peer : peers) {
        if (peer.id != id) continue;
        member.match = peer.match;
        member.applied = peer.applied;
        member.fetching = peer.state == raft::ProgressState::kSnapshot || !peer.has_state;
        member.silent = std::chrono::duration_cast<std::chrono::milliseconds>(now - peer.heard_at);
      }
      if (core_.IsLeader() || id == options_.identity.replica) member.lag = commit_times_.Lag(member.applied, now);
      members.push_back(std::move(member));
    }
  }
  std::sort(members.begin(), members.end(), [](const auto& a, const auto& b) { return a.replica < b.replica; });
  return members;
}

void Replica::SetAddress(const Member& member) {
  std::lock_guard lock(mutex_);
  if (closed_ || dead_ || options_.transport == nullptr || !membership_.Announce(member)) return;
  options_.transport->SetMember(member);
}

Position Replica::ConfigurationPosition() const {
  std::lock_guard lock(mutex_);
  return core_.configuration_index() <= core_.commit() ? core_.configuration_index() : Position();
}

std::optional<MonotonicTime> Replica::LeaderContact() const {
  std::lock_guard lock(mutex_);
  return repair_.why.empty() ? freshness_.as_of() : std::nullopt;
}

// --- Directories and votes ---

void Replica::AdoptConfigurationLocked() {
  for (const Member& member : membership_.Adopt()) {
    if (options_.transport != nullptr) options_.transport->SetMember(member);
  }
  core_.AllowVoting(membership_.MayVote());
}

void Replica::RefuseLocked(const PeerBatch& batch, std::string_view why) {
  if (complained_.insert(batch.from).second) {
    LogWarn("replication", "refuses messages from a peer",
            {{"group", options_.identity.group},
             {"replica", options_.identity.replica},
             {"from", batch.from},
             {"why", why}});
  }
  // `acknowledged` tells the peer which of its directories the group knows.
  PeerBatch answer = MakeBatchLocked(batch.from);
  const MemberRecord record = RecordOf(core_.configuration(), batch.from);
  const bool replaced = record.incarnation != 0 && record.incarnation != batch.start.incarnation;
  if (replaced && core_.configuration_index() <= core_.commit()) {
    answer.acknowledged = {record.incarnation, 0};
    answer.replaced_at = core_.configuration_index();
  } else if (const StartId known = directory_->Stored(batch.from); known.incarnation == batch.start.incarnation) {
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
void Replica::FollowOtherDirectoryLocked(PeerBatch batch) {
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
  DriveLocked();
}

void Replica::Rejoin(absl::Status why) {
  bool alone = false;
  {
    std::lock_guard lock(mutex_);
    alone = membership_.Alone();
  }
  if (!options_.on_rejoin || alone) return Fatal(std::move(why));
  if (dead_.exchange(true)) return;
  apply_.StopApplying();
  LogError("replication", "this directory is unusable; the replica starts again from its peers",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"status", why}});
  {
    std::lock_guard lock(mutex_);
    FailEverythingLocked(Unavailable("this replica starts again from its peers: ", MessageOf(why)));
  }
  options_.on_rejoin(why);
}

// --- Changes on request ---

absl::Status Replica::ProposeMembersLocked(const raft::Configuration& next, MonotonicTime now, Position* position) {
  const size_t limit = state_level_ >= kVersion02Level ? kMaxConfigurationBytes : kShortConfigurationBytes;
  if (const size_t bytes = raft::EncodeConfiguration(next).size(); bytes > limit) {
    return FailedPrecondition("the members with their addresses take ", bytes, " bytes; the limit is ", limit,
                              ": use shorter addresses");
  }
  const raft::ProposeResult result = core_.ProposeConfiguration(core_.term(), next, now);
  switch (result.refusal) {
    case raft::Refusal::kNone:
      *position = result.first;
      return absl::OkStatus();
    case raft::Refusal::kChangeUnderWay:
      return FailedPrecondition("another change of the members of ", options_.identity.group, " is under way");
    case raft::Refusal::kLearnerBehind:
      return FailedPrecondition("the learner's data lags too far behind the leader's");
    case raft::Refusal::kTooFewStates:
      return Unavailable("too few of the voters are known to have the whole data: try again");
    case raft::Refusal::kNotOneChange:
      return FailedPrecondition("only one member can be changed at a time");
    default:
      return Unavailable("this replica does not lead or is not ready: ", raft::ToString(result.refusal));
  }
}

void Replica::ChangeMember(MemberChange change, ReplicaId replica, const std::string& address,
                           std::function<void(absl::Status)> done) {
  std::unique_lock lock(mutex_);
  if (finished_) {
    lock.unlock();
    return done(Unavailable("the log of this replica has stopped"));
  }
  absl::Status status;
  const auto answer = [&] { apply_.PushTask([done = std::move(done), status] { done(status); }); };
  if (closed_ || dead_ || !core_.IsLeader() || !core_.ReadyToServe()) {
    status = Unavailable("this replica does not lead ", options_.identity.group);
    return answer();
  }
  const bool adds = change != MemberChange::kPromote && change != MemberChange::kRemove;
  if (options_.transport == nullptr && adds) {
    status = FailedPrecondition("this replica was started without a way to talk to others (--cluster is missing)");
    return answer();
  }
  if (core_.configuration_index() > core_.commit()) {
    // One change at a time. The one that is under way may be the leader's own.
    apply_.WhenApplied(core_.configuration_index(), [this, change, replica, address, done = std::move(done)]() mutable {
      ChangeMember(change, replica, address, std::move(done));
    });
    return;
  }
  const MonotonicTime now = Now();
  raft::Configuration next = core_.configuration();
  status = membership_.CheckChange(change, replica, address, &next, now, state_level_);
  if (!status.ok()) return answer();
  if (next == core_.configuration()) {
    return answer();
  }
  Position position;
  status = ProposeMembersLocked(next, now, &position);
  if (!status.ok()) return answer();
  LogInfo(
      "replication", "changes the group's members",
      {{"group", options_.identity.group}, {"change", NameOf(change)}, {"member", replica}, {"position", position}});
  pending_.push_back({position, core_.term(),
                      [done = std::move(done)](ProposeResult result) {
                        if (result.outcome == ProposeOutcome::kApplied) return done(absl::OkStatus());
                        done(Unavailable("leadership was lost before the change was committed; it may still be made"));
                      },
                      nullptr});
  DriveLocked();
}

// --- Changes that the leader makes on its own ---

void Replica::MaintainMembersLocked(MonotonicTime now) {
  if (!core_.IsLeader() || !core_.ReadyToServe() || core_.configuration_index() > core_.commit()) return;
  for (const Membership::OwnChange& change : membership_.PlanOwnChanges(now, state_level_)) {
    Position position;
    if (!ProposeMembersLocked(change.next, now, &position).ok()) continue;
    if (!change.what.empty()) {
      LogInfo("replication", change.what,
              {{"group", options_.identity.group}, {"member", change.member}, {"position", position}});
    }
    return;
  }
}

LogStanding Replica::Standing() const {
  std::vector<MemberStatus> members = Members();
  std::lock_guard lock(mutex_);
  LogStanding standing{
      .last = {core_.last_index(), core_.log().last_term()},
      .committed = core_.commit(),
      .has_data = !membership_.Joining() && core_.last_index() > Position(1) && (repair_.why.empty() || repair_.whole),
      .voters = core_.configuration().voters,
      .applied = core_.applied(),
      .members = std::move(members),
      .condition = ConditionLocked()};
  if (const std::optional<MonotonicTime> heard = freshness_.as_of())
    standing.without_leader = std::chrono::duration_cast<std::chrono::milliseconds>(Now() - *heard);
  standing.has_leader = core_.leader() != ReplicaId() && standing.without_leader.has_value() &&
                        *standing.without_leader < 2 * options_.timeouts.election_max;
  return standing;
}

absl::Status Replica::PrepareLoneStart(Position last) {
  const LogStanding standing = Standing();
  const std::string name = StrCat("replica ", options_.identity.replica.value(), " of ", options_.identity.group);
  if (standing.has_leader) return FailedPrecondition(name, " has a leader, so its group needs no recovery");
  if (!standing.has_data) return FailedPrecondition(name, " has no data: its directory is new");
  if (standing.last.position != last) {
    return FailedPrecondition("the log of ", name, " now ends at ", standing.last.position.value(), ", not at ",
                              last.value(), "; look at the group again");
  }
  return MarkLoneStart(options_.file_system, options_.directory);
}

}  // namespace terrane::replication
