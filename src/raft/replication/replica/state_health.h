// What a replica knows about the state of its state machine: whether it can continue, and which damage it has or had.
// This class only keeps the record. StateRepair acts on it.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "raft/replication/replica/shared_core.h"
#include "terrane/v1/condition.pb.h"

namespace terrane::replication {

class StateHealth : private ReplicaPart {
 public:
  // Why the state cannot continue, and what would help.
  struct Lack {
    std::string why;                 // empty: the state is sound
    std::optional<Position> needed;  // the checkpoint must be at this position or later; set soon after `why`
    bool whole = false;              // the state is damaged, but entries could still be applied to it
  };

  StateHealth(SharedCore* shared, StateMachine* machine)
      : ReplicaPart(shared), machine_(machine), level_(machine->FeatureLevel()) {}

  // The feature level of the state.
  uint32_t level() const { return level_; }
  // Call it on the apply thread, after the state has changed.
  void RefreshLevel() { level_ = machine_->FeatureLevel(); }

  const Lack& lack() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return lack_; }
  bool IsLackingLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return !lack_.why.empty(); }
  // The replica has lost its state while it served in this term, and serves no more in it.
  const std::optional<Term>& spoiled_term() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return spoiled_term_; }
  // Why the replica applies nothing until a start with a newer program. Empty: it applies entries.
  const std::string& held_up() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return held_up_; }
  // The damage with which this leader serves. Empty: there is none.
  const std::string& tolerated_damage() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return tolerated_damage_; }

  // The first reason stays until EndLackLocked.
  void NoteLackLocked(std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void NeedAtLeastLocked(Position position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void SetWholeLocked(bool whole) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { lack_.whole = whole; }
  void EndLackLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { lack_ = {}; }
  void NoteHeldUpLocked(std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { held_up_ = why; }
  void TolerateLocked(std::string damage) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    tolerated_damage_ = std::move(damage);
  }
  // The replica gives up its state because of this damage.
  void NoteGivenUpLocked(const std::string& damage) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // A checkpoint has replaced the state. Call it before EndLackLocked.
  void NoteReplacedLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // See ReplicatedLog::DamageIsGone.
  void DamageIsGone(const std::string& damage);
  // The replica removes a damaged part of its log. Operators see that like a repair of the state.
  void NoteLogDamage(const absl::Status& why);

  // Adds tolerated and recently repaired damage to the condition.
  void DescribeDamageLocked(MonotonicTime now, v1::ReplicaCondition* condition) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

 private:
  StateMachine* const machine_;

  Lack lack_ ABSL_GUARDED_BY(mutex());
  std::string last_damage_ ABSL_GUARDED_BY(mutex()) = options_.why_set_aside;
  MonotonicTime repaired_at_ ABSL_GUARDED_BY(mutex()) = Now();
  std::string tolerated_damage_ ABSL_GUARDED_BY(mutex());
  std::optional<Term> spoiled_term_ ABSL_GUARDED_BY(mutex());
  std::string held_up_ ABSL_GUARDED_BY(mutex());
  std::atomic<uint32_t> level_;
};

}  // namespace terrane::replication
