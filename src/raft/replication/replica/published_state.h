// What other threads read of the core without the main mutex: who leads, the lease, and how far the log reaches.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/runtime/core_stripes.h"
#include "raft/core.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

// Thread-safe. Its mutex comes after the main mutex.
class PublishedState {
 public:
  LeaderState Leader() const;
  // Without a lease, this is a time long ago.
  MonotonicTime lease_until() const { return lease_until_; }
  Position committed() const { return Position(commit_.load()); }
  Position first() const { return Position(first_.load()); }
  Position last_synced() const { return Position(last_synced_.load()); }
  uint64_t entry_bytes() const { return entry_bytes_; }

  // Shows the present state of the core. A leader does not serve in `spoiled_term`.
  void Update(const raft::Core& core, const std::optional<Term>& spoiled_term);
  void EndLease();
  // Shows that this replica does not lead, whatever the core says.
  void Resign();

  // A leader serves only in a term for which StateMachine::OnLeaderStart has returned. The next Update shows it.
  void NoteStarted(Term term);
  bool HasStarted(Term term) const;
  // Ends the service in this term at once. Returns false if it has not started.
  bool StopServing(Term term);

 private:
  static constexpr MonotonicTime kNoLease = MonotonicTime::min();

  void Show(const LeaderState& state, std::optional<MonotonicTime> lease_until) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  LeaderState state_ ABSL_GUARDED_BY(mutex_);
  std::optional<Term> started_term_ ABSL_GUARDED_BY(mutex_);
  CoreStripes<LeaderState> stripes_;                  // copies of state_, for requests
  std::atomic<MonotonicTime> lease_until_{kNoLease};  // a writer holds mutex_
  std::atomic<uint64_t> commit_{0}, first_{0}, last_synced_{0}, entry_bytes_{0};
};

}  // namespace terrane::replication
