#include "raft/replication/replica/published_state.h"

#include <utility>

namespace terrane::replication {

LeaderState PublishedState::Leader() const {
  auto& stripe = stripes_[CoreStripes<LeaderState>::OfThisCore()];
  const MutexLock lock(stripe.mutex);
  return stripe.value;
}

void PublishedState::Update(const raft::Core& core, const std::optional<Term>& spoiled_term) {
  LeaderState state;
  state.is_leader = core.IsLeader();
  state.term = core.term();
  if (core.leader() != ReplicaId()) state.leader = core.leader();
  commit_ = core.commit().value();
  first_ = core.first_index().value();
  last_synced_ = core.synced().value();
  entry_bytes_ = core.log().bytes();
  const MutexLock lock(mutex_);
  state.ready_to_serve = core.ReadyToServe() && started_term_ == state.term && spoiled_term != state.term;
  Show(state, state.ready_to_serve ? core.LeaseUntil() : std::nullopt);
}

void PublishedState::EndLease() {
  const MutexLock lock(mutex_);
  lease_until_ = kNoLease;
}

void PublishedState::Resign() {
  const MutexLock lock(mutex_);
  Show({.term = state_.term, .leader = state_.leader}, std::nullopt);
}

void PublishedState::NoteStarted(Term term) {
  const MutexLock lock(mutex_);
  started_term_ = term;
}

bool PublishedState::HasStarted(Term term) const {
  const MutexLock lock(mutex_);
  return started_term_ == term;
}

bool PublishedState::StopServing(Term term) {
  const MutexLock lock(mutex_);
  if (started_term_ != term) return false;
  started_term_.reset();
  LeaderState state = state_;
  state.ready_to_serve = false;
  Show(state, std::nullopt);
  return true;
}

void PublishedState::Show(const LeaderState& state, std::optional<MonotonicTime> lease_until) {
  if (std::exchange(state_, state) != state) {
    lease_until_ = kNoLease;  // no reader may take one state's lease for the other's
    stripes_.ChangeAll([&state](size_t, LeaderState& shown) { shown = state; });
  }
  lease_until_ = lease_until.value_or(kNoLease);
}

}  // namespace terrane::replication
