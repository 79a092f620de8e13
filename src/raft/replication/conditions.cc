#include "raft/replication/conditions.h"

#include <algorithm>

namespace terrane::replication {
namespace {

constexpr std::chrono::seconds kStillCalling{3};
constexpr std::chrono::seconds kBrokenLink{3};
constexpr int64_t kSoundLinkMs = 1'500;
constexpr std::chrono::milliseconds kCommitTimeStep{100};
constexpr size_t kCommitTimesKept = 1024;

}  // namespace

bool Conditions::Calls(ReplicaId peer, MonotonicTime now) {
  Peer& known = peers_[peer];
  if (!known.unheard_since || now - known.told_at.value_or(now) > kStillCalling) known.unheard_since = now;
  if (known.told_at && now - *known.told_at < kInterval) return false;
  known.told_at = now;
  return true;
}

void Conditions::Hears(ReplicaId peer, std::optional<v1::ReplicaCondition> condition) {
  Peer& known = peers_[peer];
  known.unheard_since.reset();
  if (condition) known.condition = std::move(condition);
}

std::optional<v1::ReplicaCondition> Conditions::Of(ReplicaId peer) const {
  const auto known = peers_.find(peer);
  return known == peers_.end() ? std::nullopt : known->second.condition;
}

void Conditions::AddUnheard(MonotonicTime now, v1::ReplicaCondition* own) const {
  for (const auto& [id, peer] : peers_) {
    if (!peer.told_at || now - *peer.told_at > kStillCalling) continue;
    // An answer shows the link as it was then. The peer may have died since.
    const MonotonicTime unheard = now - peer.unheard_since.value_or(*peer.told_at);
    (*own->mutable_unheard_ms())[id.value()] = std::chrono::duration_cast<std::chrono::milliseconds>(unheard).count();
  }
}

std::vector<ReplicaId> Conditions::BetterConnected(MonotonicTime now) const {
  const auto is_unheard = [&](const Peer& peer) {
    return peer.told_at && now - *peer.told_at <= kStillCalling && now - peer.unheard_since.value_or(now) > kBrokenLink;
  };
  std::vector<ReplicaId> better;
  for (const auto& [lost, silent] : peers_) {
    if (!is_unheard(silent)) continue;
    for (const auto& [id, peer] : peers_) {
      if (!peer.condition || is_unheard(peer)) continue;
      // That member asks all voters for pre-votes, so each of them calls it.
      const auto link = peer.condition->unheard_ms().find(lost.value());
      if (link != peer.condition->unheard_ms().end() && link->second < kSoundLinkMs) better.push_back(id);
    }
  }
  return better;
}

void CommitTimes::Note(Position committed, MonotonicTime now) {
  if (!times_.empty() && committed <= times_.back().first) return;
  if (!times_.empty() && now - times_.back().second < kCommitTimeStep) {
    times_.back().first = committed;
    return;
  }
  times_.emplace_back(committed, now);
  if (times_.size() < kCommitTimesKept) return;
  // Joins neighbors while that errs by less than a sixteenth of their age.
  size_t kept = 0;
  for (size_t i = 1; i < times_.size(); ++i) {
    if (times_[i].second - times_[kept].second < (now - times_[i].second) / 16) {
      times_[kept].first = times_[i].first;
    } else {
      times_[++kept] = times_[i];
    }
  }
  times_.resize(kept + 1);
}

std::chrono::milliseconds CommitTimes::Lag(Position applied, MonotonicTime now) const {
  const auto next = std::ranges::partition_point(times_, [&](const auto& time) { return time.first <= applied; });
  if (next == times_.end()) return {};
  return std::chrono::duration_cast<std::chrono::milliseconds>(now - next->second);
}

}  // namespace terrane::replication
