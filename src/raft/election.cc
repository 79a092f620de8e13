// Elections: terms, votes, pre-votes, promises to a leader, and loss of the majority.
#include <algorithm>
#include <utility>

#include "raft/check.h"
#include "raft/core.h"

namespace terrane::raft {
namespace {

// One split vote is common, and says nothing about the machines.
constexpr int kTermsWithoutBackoff = 2;
constexpr int kMostDoublings = 3;

// Returns false if it was there.
bool AddOnce(std::vector<ReplicaId>* list, ReplicaId id) {
  if (std::ranges::find(*list, id) != list->end()) return false;
  list->push_back(id);
  return true;
}

}  // namespace

bool Core::SoleVoter() const {
  const Configuration& now = configuration();
  return now.voters.size() == 1 && now.voters.front() == options_.id;
}

// Whether this is the only voter, and no configuration that may still be valid has another one. While the removal of
// the last other voter is not committed, that voter may still lead, under a lease that this replica granted before it
// restarted.
bool Core::CertainlyAlone() const {
  if (!SoleVoter()) return false;
  for (auto placed = configurations_.rbegin(); placed != configurations_.rend(); ++placed) {
    const std::vector<ReplicaId>& voters = placed->configuration.voters;
    if (!voters.empty() && voters != configuration().voters) return false;
    if (placed->index <= commit_) break;
  }
  return true;
}

// 4.2.2: A replica that is missing from its own latest configuration still starts elections until that configuration is
// committed, because it may be needed. Its own vote does not count.
bool Core::MayCampaign() const {
  if (!may_vote_) return false;
  if (IsVoter()) return true;
  return configuration_index() > commit_ && ConfigurationAt(configuration_index() - 1).IsVoter(options_.id);
}

// How long this replica waits before it begins an election. Leases and promises not to vote do not depend on it.
MonotonicTime Core::RandomTimeout() {
  uint64_t spread = static_cast<uint64_t>((options_.election_timeout_max - options_.election_timeout_min).count());
  MonotonicTime timeout =
      options_.election_timeout_min + MonotonicTime(static_cast<int64_t>(random_.Below(spread + 1)));
  // Replicas that would be better leaders come first. A leader serves only when it has applied its log.
  const auto backlog = static_cast<int64_t>((commit_.value() - applied_.value()) / options_.promotion_lag);
  timeout += disk_.IsSlow() || !HasState()
                 ? options_.election_timeout_max
                 : std::min(backlog * options_.heartbeat_interval, options_.election_timeout_max);
  return timeout * (1 << std::max(terms_without_leader_ - kTermsWithoutBackoff, 0));
}

// Whether this replica has promised a leader not to vote. Leases rely on this promise, so it holds in any term and
// role.
bool Core::Sticky(MonotonicTime now) const {
  return IsLeader() || (last_leader_contact_ && now - *last_leader_contact_ < options_.election_timeout_min);
}

// 3.6.1: A log is more up to date if its last term is later or, with equal last terms, if it is longer.
bool Core::LogIsUpToDate(const Message& message) const {
  if (message.log_term != log_.last_term()) return message.log_term > log_.last_term();
  return message.index >= log_.last();
}

void Core::EnterTerm(HardState hard_state) {
  hard_state_ = hard_state;
  votes_.reset();
  voted_directory_.reset();
  yielded_to_.clear();
  terms_without_leader_ = std::min(terms_without_leader_ + 1, kTermsWithoutBackoff + kMostDoublings);
}

// The current term has a leader.
void Core::EndElection() {
  votes_.reset();
  yielded_to_.clear();
  election_step_at_.reset();
  terms_without_leader_ = 0;
}

void Core::BecomeFollower(Term term, ReplicaId leader, MonotonicTime now) {
  TERRANE_RAFT_CHECK(term >= hard_state_.term, "terms never go back");
  if (LeaderRole* was = Leader()) FailReads(was);
  if (term > hard_state_.term) EnterTerm({term, ReplicaId()});
  // A follower that only learns a new term does not start its wait again.
  const auto* was = std::get_if<FollowerRole>(&role_);
  MonotonicTime deadline = was != nullptr && leader == ReplicaId() ? was->election_deadline : now + RandomTimeout();
  role_ = FollowerRole{leader, deadline};
}

// Call it when a message from the leader of the current term has arrived.
void Core::HearLeader(ReplicaId leader, MonotonicTime now) {
  TERRANE_RAFT_CHECK(!IsLeader(), "election safety: at most one leader in a term");
  EndElection();
  role_ = FollowerRole{leader, now + RandomTimeout()};
  last_leader_contact_ = now;
}

void Core::Campaign(bool pre, bool transfer, MonotonicTime now) {
  if (!pre) {
    EnterTerm({Term(hard_state_.term.value() + 1), options_.id});
    votes_.emplace();
  }
  CandidateRole candidate;
  candidate.pre = pre;
  candidate.transfer = transfer;
  candidate.election_deadline = now + RandomTimeout();
  role_ = candidate;
  for (ReplicaId voter : configuration().voters) {
    if (voter == options_.id) continue;
    Message message;
    message.to = voter;
    message.index = log_.last();
    message.log_term = log_.last_term();
    if (pre) {
      message.type = MessageType::kPreVote;
      message.campaign_term = Term(hard_state_.term.value() + 1);
      Send(std::move(message));
    } else {
      // Sent only when this replica's own vote is synced. Otherwise it could ask again in this term after a restart,
      // with a shorter log.
      message.type = MessageType::kVote;
      message.transfer = transfer;
      SendWhenPersisted(std::move(message));
    }
  }
  if (pre) CountPreVote(options_.id, now);
}

void Core::CountPreVote(ReplicaId from, MonotonicTime now) {
  auto& candidate = std::get<CandidateRole>(role_);
  if (!configuration().IsVoter(from) || !AddOnce(&candidate.granted, from)) return;
  if (candidate.granted.size() >= Quorum()) Campaign(false, candidate.transfer, now);
}

void Core::CountVote(ReplicaId from, MonotonicTime now) {
  if (!votes_ || !configuration().IsVoter(from) || !AddOnce(&*votes_, from)) return;
  if (votes_->size() >= Quorum()) BecomeLeader(now);
}

void Core::CountRefusal(ReplicaId from, MonotonicTime now) {
  auto& candidate = std::get<CandidateRole>(role_);
  if (!configuration().IsVoter(from) || !AddOnce(&candidate.refused, from)) return;
  if (candidate.refused.size() >= Quorum()) BecomeFollower(hard_state_.term, ReplicaId(), now);
}

void Core::BecomeLeader(MonotonicTime now) {
  TERRANE_RAFT_CHECK(HardStateSynced(), "a candidate leads only after its own vote is synced");
  EndElection();
  LeaderRole leader;
  leader.next_heartbeat = now;
  role_ = std::move(leader);
  AdoptConfiguration(now);
  // Entries of older terms are committed only together with this one (3.6.2).
  std::get<LeaderRole>(role_).no_op = AppendAsLeader(EntryType::kNoOp, Payload(), now);
  StartRound(now);
}

void Core::StepPreVote(const Message& message, MonotonicTime now) {
  Message answer = Answer(message, MessageType::kPreVoteAnswer);
  answer.campaign_term = message.campaign_term;
  // A vote that waits for the disk belongs to an election that may still succeed.
  const bool is_voting = hard_state_.vote != ReplicaId() && !HardStateSynced();
  answer.reject = message.campaign_term <= hard_state_.term || Sticky(now) || !LogIsUpToDate(message) || is_voting;
  if (!answer.reject) YieldTo(message.from, now);
  Send(std::move(answer));
}

// This is no promise. The candidate asks for votes as soon as its own is synced, and a campaign of this replica at the same
// time would split the votes, which costs another timeout. If two replicas ask at once, the one with the greater id continues.
void Core::YieldTo(ReplicaId candidate, MonotonicTime now) {
  const auto* own = std::get_if<CandidateRole>(&role_);
  if (IsLeader() || (own != nullptr && (!own->pre || candidate < options_.id))) return;
  // Only once: a replica that hears no answers asks again and again.
  if (!AddOnce(&yielded_to_, candidate)) return;
  election_step_at_ = now;
  const MonotonicTime deadline =
      own != nullptr ? own->election_deadline : std::get<FollowerRole>(role_).election_deadline;
  role_ = FollowerRole{leader(), std::max(deadline, now + 2 * options_.heartbeat_interval)};
}

// A replica also answers candidates that are missing from its configuration, and even if it is no voter in it. The
// candidate may have a newer configuration, and counts the votes by that one (4.2.3).
void Core::StepVote(const Message& message, MonotonicTime now) {
  const bool is_repeated = hard_state_.vote == message.from && voted_directory_ == message.directory;
  const bool free = hard_state_.vote == ReplicaId() || is_repeated;
  Message answer = Answer(message, MessageType::kVoteAnswer);
  answer.reject = !free || !LogIsUpToDate(message);
  if (!answer.reject) {
    hard_state_.vote = message.from;
    voted_directory_ = message.directory;
    role_ = FollowerRole{leader(), now + RandomTimeout()};
  }
  SendWhenPersisted(std::move(answer));
}

void Core::StepVoteAnswer(const Message& message, MonotonicTime now) {
  const auto* candidate = std::get_if<CandidateRole>(&role_);
  bool pre = message.type == MessageType::kPreVoteAnswer;
  if (!pre && !message.reject) return CountVote(message.from, now);
  if (candidate == nullptr || candidate->pre != pre) return;
  if (pre && message.campaign_term.value() != hard_state_.term.value() + 1) return;
  message.reject ? CountRefusal(message.from, now) : CountPreVote(message.from, now);
}

// --- Time ---

void Core::Tick(MonotonicTime now) {
  IsLeader() ? TickLeader(now) : TickElection(now);
}

MonotonicTime Core::NextTick() const {
  if (const LeaderRole* leader = Leader()) return leader->next_heartbeat;
  if (!MayCampaign()) return MonotonicTime::max();
  if (const auto* follower = std::get_if<FollowerRole>(&role_)) return follower->election_deadline;
  return std::get<CandidateRole>(role_).election_deadline;
}

void Core::TickElection(MonotonicTime now) {
  if (now < NextTick()) return;
  // The election that is under way waits for this disk, or for others that are probably as slow.
  const bool others_sync = election_step_at_ && now - *election_step_at_ < 2 * disk_.log_delay();
  if (HardStateSynced() && !others_sync) return Campaign(!SoleVoter(), false, now);
  if (auto* candidate = std::get_if<CandidateRole>(&role_)) {
    candidate->election_deadline = now + RandomTimeout();
  } else {
    role_ = FollowerRole{ReplicaId(), now + RandomTimeout()};
  }
}

void Core::TickLeader(MonotonicTime now) {
  LeaderRole* leader = Leader();
  if (now < leader->next_heartbeat) return;
  if (!HeardQuorum(now)) {
    // 6.2: A leader steps down if no majority has answered its heartbeats for an election timeout.
    BecomeFollower(hard_state_.term, ReplicaId(), now);
    return;
  }
  TickTransfer(now);
  if (IsLeader()) StartRound(now);
}

bool Core::HeardQuorum(MonotonicTime now) const {
  size_t heard = IsVoter() ? 1 : 0;
  for (const Progress& peer : Leader()->peers) {
    if (configuration().IsVoter(peer.id) && now - peer.heard_at <= options_.election_timeout_max) ++heard;
  }
  return heard >= Quorum();
}

// The latest heartbeat round that a majority has answered. The leader itself has answered all of them.
uint64_t Core::QuorumRound() const {
  const LeaderRole* leader = Leader();
  return QuorumValue(leader->round, [](const Progress& peer) { return peer.round; });
}

std::optional<MonotonicTime> Core::LeaseUntil() const {
  const LeaderRole* leader = Leader();
  if (leader == nullptr || !ReadyToServe() || leader->transfer || leader->lease_given_up) return std::nullopt;
  if (SoleVoter()) return MonotonicTime::max();
  const std::optional<MonotonicTime> sent = WhenSent(QuorumRound());
  if (!sent) return std::nullopt;
  return *sent + options_.election_timeout_min - options_.lease_drift;
}

}  // namespace terrane::raft
