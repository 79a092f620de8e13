#include "raft/replication/replica/group_view.h"

#include <algorithm>
#include <utility>

namespace terrane::replication {

std::vector<MemberStatus> GroupView::Members() const {
  const MutexLock lock(mutex());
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
      member.held_up = id == options_.identity.replica ? health_.held_up() : membership_.WhyHeldUp(id);
      if (id == options_.identity.replica) {
        member.match = core_.synced();
        member.applied = core_.applied();
        member.condition = conditions_.OwnLocked();
      } else {
        member.condition = conditions_.OfPeerLocked(id);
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

Position GroupView::ConfigurationPosition() const {
  const MutexLock lock(mutex());
  return core_.configuration_index() <= core_.commit() ? core_.configuration_index() : Position();
}

std::optional<MonotonicTime> GroupView::LeaderContact() const {
  const MutexLock lock(mutex());
  return health_.IsLackingLocked() ? std::nullopt : freshness_.as_of();
}

LogStanding GroupView::Standing() const {
  std::vector<MemberStatus> members = Members();
  const MutexLock lock(mutex());
  LogStanding standing{.last = {core_.last_index(), core_.log().last_term()},
                       .committed = core_.commit(),
                       .has_data = !membership_.Joining() && core_.last_index() > Position(1) &&
                                   (!health_.IsLackingLocked() || health_.lack().whole),
                       .voters = core_.configuration().voters,
                       .applied = core_.applied(),
                       .members = std::move(members),
                       .condition = conditions_.OwnLocked()};
  if (const std::optional<MonotonicTime> heard = freshness_.as_of())
    standing.without_leader = std::chrono::duration_cast<std::chrono::milliseconds>(Now() - *heard);
  standing.has_leader = core_.leader() != ReplicaId() && standing.without_leader.has_value() &&
                        *standing.without_leader < 2 * options_.timeouts.election_max;
  return standing;
}

}  // namespace terrane::replication
