#include "raft/replication/replica/member_changer.h"

#include <string_view>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/replica/refusals.h"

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

MemberChanger::MemberChanger(SharedCore* shared, Membership* membership, ProposalQueue* proposals,
                             const StateHealth* health, CoreDriver* driver, ApplyThread* apply)
    : ReplicaPart(shared),
      membership_(*membership),
      proposals_(*proposals),
      health_(*health),
      driver_(*driver),
      apply_(*apply) {}

void MemberChanger::ChangeMember(MemberChange change, ReplicaId replica, const std::string& address,
                                 std::function<void(absl::Status)> done) {
  MutexLock lock(mutex());
  if (shared_.IsFinishedLocked()) {
    lock.unlock();
    return done(LogStopped());
  }
  absl::Status status;
  const auto answer = [&] { apply_.PushTask([done = std::move(done), status] { done(status); }); };
  if (shared_.IsHaltedLocked() || !core_.IsLeader() || !core_.ReadyToServe()) {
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
  status = membership_.CheckChange(change, replica, address, &next, now, health_.level());
  if (!status.ok()) return answer();
  if (next == core_.configuration()) return answer();
  Position position;
  status = ProposeLocked(next, now, &position);
  if (!status.ok()) return answer();
  LogInfo(
      "replication", "changes the group's members",
      {{"group", options_.identity.group}, {"change", NameOf(change)}, {"member", replica}, {"position", position}});
  auto answered = [done = std::move(done)](ProposeResult result) {
    if (result.outcome == ProposeOutcome::kApplied) return done(absl::OkStatus());
    done(Unavailable("leadership was lost before the change was committed; it may still be made"));
  };
  proposals_.AddPendingLocked({position, core_.term(), std::move(answered), {}});
  driver_.DriveLocked();
}

void MemberChanger::SetAddress(const Member& member) {
  const MutexLock lock(mutex());
  if (shared_.IsHaltedLocked() || options_.transport == nullptr || !membership_.Announce(member)) return;
  options_.transport->SetMember(member);
}

void MemberChanger::MaintainLocked(MonotonicTime now) {
  if (!core_.IsLeader() || !core_.ReadyToServe() || core_.configuration_index() > core_.commit()) return;
  for (const Membership::OwnChange& change : membership_.PlanOwnChanges(now, health_.level())) {
    Position position;
    if (!ProposeLocked(change.next, now, &position).ok()) continue;
    if (!change.what.empty()) {
      LogInfo("replication", change.what,
              {{"group", options_.identity.group}, {"member", change.member}, {"position", position}});
    }
    return;
  }
}

absl::Status MemberChanger::ProposeLocked(const raft::Configuration& next, MonotonicTime now, Position* position) {
  const size_t limit = health_.level() >= kVersion02Level ? kMaxConfigurationBytes : kShortConfigurationBytes;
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

}  // namespace terrane::replication
