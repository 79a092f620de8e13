// Transfer of leadership (3.10): on request, or because the leader has a slow disk or no state.
#include <algorithm>
#include <chrono>
#include <tuple>

#include "raft/core.h"

namespace terrane::raft {
namespace {
constexpr MonotonicTime kLongestWaitForTargetDisk = std::chrono::seconds(10);
}  // namespace

Refusal Core::TransferLeadership(ReplicaId target, MonotonicTime now) {
  LeaderRole* leader = Leader();
  if (leader == nullptr) return Refusal::kNotLeader;
  if (leader->transfer) return leader->transfer->target == target ? Refusal::kNone : Refusal::kTransferring;
  const Progress* successor = BestSuccessor(
      [&](const Progress& peer) { return (target == ReplicaId() || peer.id == target) && Answers(peer, now); });
  if (successor == nullptr) return Refusal::kNoSuchTarget;
  StartTransfer(*successor, now);
  return Refusal::kNone;
}

bool Core::Answers(const Progress& peer, MonotonicTime now) const {
  return now - peer.heard_at < options_.election_timeout_min;
}

const Progress* Core::BestSuccessor(const std::function<bool(const Progress&)>& wanted) const {
  const auto is_slow = [this](const Progress& peer) { return peer.disk_delay >= options_.slow_disk; };
  // Among equally up-to-date peers, prefer the next greater id, or the least one if there is no greater. So repeated
  // transfers reach every voter.
  const auto rank = [&](const Progress& peer) {
    const uint64_t backlog = (commit_.value() - std::min(peer.applied, commit_).value()) / options_.promotion_lag;
    return std::tuple(is_slow(peer), backlog, log_.last().value() - peer.match.value(), peer.id < options_.id, peer.id);
  };
  const Progress* best = nullptr;
  for (const Progress& peer : Leader()->peers) {
    if (!configuration().IsVoter(peer.id) || !peer.has_state || !wanted(peer)) continue;
    // A slow leader is still better than one that cannot serve.
    if (HasState() && is_slow(peer) && *peer.disk_delay > 2 * disk_.delay()) continue;
    if (best == nullptr || rank(peer) < rank(*best)) best = &peer;
  }
  return best;
}

// The voter that should lead because this leader's disk is slow; null: none.
const Progress* Core::Reliever(MonotonicTime now) const {
  if (!disk_.IsSlow()) return nullptr;
  // An older program does not tell its delay, but its acknowledgements show that of its log.
  const auto is_faster = [&](const Progress& peer) {
    return Answers(peer, now) && peer.heard &&
           ClearlyFaster(peer.disk_delay.value_or(peer.AcknowledgementDelay(now)), disk_.delay());
  };
  // The successor needs the votes and acknowledgements of a majority. If that waits for a slow disk too, nothing is
  // gained, and reads would stop as well.
  if (!QuorumValue(ClearlyFaster(disk_.log_delay(), disk_.delay()), is_faster)) return nullptr;
  return BestSuccessor([&](const Progress& peer) { return is_faster(peer) && (peer.relieves || !peer.disk_delay); });
}

// Called at each heartbeat. Afterwards this replica may no longer lead.
void Core::TickTransfer(MonotonicTime now) {
  LeaderRole* leader = Leader();
  if (leader->transfer && now < leader->transfer->deadline) return;
  const bool relief_failed = leader->transfer && leader->transfer->relief;
  leader->transfer.reset();
  if (!HasState()) {
    const Progress* next = BestSuccessor([&](const Progress& peer) { return peer.round > 0 && Answers(peer, now); });
    if (next != nullptr) StartTransfer(*next, now);
    return;
  }
  const Progress* reliever = Reliever(now);
  if (reliever == nullptr) return;
  // The others are a faster majority, but these heartbeats would keep them from electing a leader (trap T56).
  if (relief_failed && disk_.log_delay() == disk_.delay()) return BecomeFollower(hard_state_.term, ReplicaId(), now);
  StartTransfer(*reliever, now);
  leader->transfer->relief = true;
}

void Core::StartTransfer(const Progress& target, MonotonicTime now) {
  // The target may have to sync a write that is under way, the last entries, and its vote.
  const MonotonicTime syncs = std::min(3 * target.disk_delay.value_or(MonotonicTime(0)), kLongestWaitForTargetDisk);
  Leader()->transfer = Transfer{.target = target.id, .deadline = now + options_.election_timeout_max + syncs};
  TellTransferTarget();
}

// Tells the target to begin its election when its log is as long as this one. No entry is added meanwhile.
void Core::TellTransferTarget() {
  LeaderRole* leader = Leader();
  if (!leader->transfer || leader->transfer->told) return;
  const Progress* peer = Peer(leader->transfer->target);
  if (peer == nullptr || peer->match != log_.last()) return;
  TellTimeoutNow(peer->id);
  leader->transfer->told = true;
}

void Core::TellTimeoutNow(ReplicaId target) {
  Message message;
  message.type = MessageType::kTimeoutNow;
  message.to = target;
  message.disk_delay = disk_.delay();
  Send(std::move(message));
  // The message may arrive at any time, and followers then vote for its receiver despite their promise. So there is no
  // lease any more.
  Leader()->lease_given_up = true;
}

void Core::StepTimeoutNow(const Message& message, MonotonicTime now) {
  if (IsLeader() || !MayCampaign() || !HasState()) return;
  // An older program has not compared the disks.
  if (!message.disk_delay && disk_.IsSlow()) return;
  Campaign(false, true, now);
}

}  // namespace terrane::raft
