// Changes of membership, one replica at a time (chapter 4 of the thesis).
#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/check.h"
#include "raft/core.h"

namespace terrane::raft {
namespace {

// Replicas that are a voter, or a learner, in only one of the two.
std::vector<ReplicaId> Differences(const Configuration& a, const Configuration& b) {
  std::vector<ReplicaId> all;
  for (const auto* list : {&a.voters, &a.learners, &b.voters, &b.learners})
    all.insert(all.end(), list->begin(), list->end());
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  std::vector<ReplicaId> out;
  std::copy_if(all.begin(), all.end(), std::back_inserter(out),
               [&](ReplicaId id) { return a.IsVoter(id) != b.IsVoter(id) || a.IsLearner(id) != b.IsLearner(id); });
  return out;
}

}  // namespace

ProposeResult Core::ProposeConfiguration(Term term, const Configuration& configuration, MonotonicTime now) {
  // CheckProposal requires that the first entry of this term is applied, so it is committed. Otherwise two leaders
  // could change the same configuration in different ways, with majorities that do not overlap.
  ProposeResult result = CheckProposal(term);
  if (result.ok()) result.refusal = CheckChange(configuration);
  if (!result.ok()) return result;
  result.first = AppendAsLeader(EntryType::kConfiguration, Payload(EncodeConfiguration(configuration)), now);
  // The new configuration may need fewer votes, and these may already be there.
  AdvanceCommit(now);
  return result;
}

Refusal Core::CheckChange(const Configuration& next) const {
  if (configuration_index() > commit_) return Refusal::kChangeUnderWay;
  if (!next.IsValid()) return Refusal::kNotOneChange;
  std::vector<ReplicaId> changed = Differences(configuration(), next);
  // If only `about` changes, all majorities stay the same.
  if (changed.empty() && next.about != configuration().about) return Refusal::kNone;
  if (changed.size() != 1) return Refusal::kNotOneChange;
  if (next.voters != configuration().voters && !KeepsEnoughStates(next)) return Refusal::kTooFewStates;
  ReplicaId id = changed.front();
  if (!next.IsVoter(id)) return Refusal::kNone;
  // A new voter must be a learner whose applied data is nearly up to date. A complete log is not enough, nor is a
  // reference to a checkpoint: the data would count as stored where it is not (trap T55).
  if (!configuration().IsLearner(id)) return Refusal::kLearnerBehind;
  for (const Progress& peer : Leader()->peers) {
    if (peer.id == id && peer.has_state && peer.applied + options_.promotion_lag >= commit_ &&
        peer.match > Position(0)) {
      return Refusal::kNone;
    }
  }
  return Refusal::kLearnerBehind;
}

// Replicas may have given up their entries up to any position that a leader has called covered. Earlier leaders have not
// passed this one's first entry. Each majority of the new voters must still contain a state that has these entries.
bool Core::KeepsEnoughStates(const Configuration& next) const {
  if (!may_cover_) return true;
  const LeaderRole* leader = Leader();
  const Position covered = std::max(leader->covered, leader->no_op);
  size_t states = next.IsVoter(options_.id) && applied_ >= covered ? 1 : 0;
  for (const Progress& peer : leader->peers) states += next.IsVoter(peer.id) && peer.applied >= covered ? 1 : 0;
  return 2 * states >= next.voters.size();
}

// 4.1: A replica uses the latest configuration in its log, committed or not.
void Core::NoteConfiguration(const Entry& entry) {
  std::optional<Configuration> configuration = DecodeConfiguration(entry.data.view());
  TERRANE_RAFT_CHECK(configuration.has_value(), "a configuration that is appended can be read");
  configurations_.push_back({entry.index, *std::move(configuration)});
}

// 4.1: If that entry is removed, the replica returns to the configuration before it.
void Core::ForgetConfigurationsFrom(Position index) {
  while (configurations_.size() > 1 && configurations_.back().index >= index) configurations_.pop_back();
}

const Configuration& Core::ConfigurationAt(Position index) const {
  for (auto placed = configurations_.rbegin(); placed != configurations_.rend(); ++placed) {
    if (placed->index <= index) return placed->configuration;
  }
  return configurations_.front().configuration;
}

// Makes a leader's peers match the configuration. Keeps what is known about peers that have not changed.
void Core::AdoptConfiguration(MonotonicTime now) {
  LeaderRole* leader = Leader();
  std::vector<Progress> peers;
  std::vector<ReplicaId> members = configuration().voters;
  members.insert(members.end(), configuration().learners.begin(), configuration().learners.end());
  std::sort(members.begin(), members.end());
  for (ReplicaId id : members) {
    if (id == options_.id) continue;
    const auto about = configuration().about.find(id);
    const std::string text = about == configuration().about.end() ? "" : about->second;
    if (Progress* known = Peer(id); known != nullptr && known->about == text) {
      peers.push_back(std::move(*known));
      continue;
    }
    Progress peer;
    peer.id = id;
    peer.about = text;
    peer.next = log_.last() + 1;
    peer.heard_at = now;
    peers.push_back(std::move(peer));
  }
  leader->peers = std::move(peers);
}

// 4.2.2: A leader that was removed leads until that entry is committed, without counting itself. Then it steps down.
void Core::LeaveIfRemoved(MonotonicTime now) {
  if (IsVoter() || configuration_index() > commit_) return;
  FlushAppends(now);  // tells the followers that the entry is committed
  const Progress* best = BestSuccessor([](const Progress&) { return true; });
  if (best != nullptr) TellTimeoutNow(best->id);
  BecomeFollower(hard_state_.term, ReplicaId(), now);
}

std::vector<PeerStatus> Core::peers() const {
  std::vector<PeerStatus> out;
  if (const LeaderRole* leader = Leader()) {
    for (const Progress& peer : leader->peers) {
      out.push_back({peer.id, configuration().IsVoter(peer.id), peer.match, peer.next, peer.applied, peer.state,
                     peer.heard_at, peer.heard, peer.has_state});
    }
  }
  return out;
}

}  // namespace terrane::raft
