#include "raft/replication/replica/state_health.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/recent_damage.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {

void StateHealth::NoteLackLocked(std::string_view why) {
  if (lack_.why.empty()) {
    lack_.why = PrintableText(why);
    LogWarn("replication", "this replica needs a peer's state to continue",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", why}});
  }
  // Its proposals are answered although they are not applied. Later ones in this term could overwrite them.
  if (core_.ReadyToServe()) spoiled_term_ = core_.term();
}

void StateHealth::NeedAtLeastLocked(Position position) {
  lack_.needed = std::max(lack_.needed.value_or(Position()), position);
}

void StateHealth::NoteGivenUpLocked(const std::string& damage) {
  tolerated_damage_.clear();
  last_damage_ = damage;
  RecentDamage::Note();
}

void StateHealth::NoteReplacedLocked() {
  held_up_.clear();
  tolerated_damage_.clear();
  if (lack_.why == last_damage_) repaired_at_ = Now();
}

void StateHealth::DamageIsGone(const std::string& damage) {
  const MutexLock lock(mutex());
  if (tolerated_damage_ != damage) return;
  LogInfo("replication", "the damage of its state is gone",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}});
  last_damage_ = std::exchange(tolerated_damage_, "");
  repaired_at_ = Now();
}

void StateHealth::NoteLogDamage(const absl::Status& why) {
  const MutexLock lock(mutex());
  last_damage_ = MessageOf(why);
  RecentDamage::Note();
  repaired_at_ = Now();
}

void StateHealth::DescribeDamageLocked(MonotonicTime now, v1::ReplicaCondition* condition) const {
  if (!tolerated_damage_.empty() && condition->file_check().damage().empty()) {
    condition->mutable_file_check()->set_damage(StrCat(tolerated_damage_, "; no other replica has a sound state"));
  }
  const bool lacks_set_aside = !options_.why_set_aside.empty() && core_.applied() == Position();
  if (lacks_set_aside || !tolerated_damage_.empty()) RecentDamage::Note();
  // A small store is repaired before an operator looks.
  constexpr std::chrono::seconds kRepairStaysVisible(15);
  if (lacks_set_aside) {
    if (condition->lacks_state().empty()) condition->set_lacks_state(PrintableText(options_.why_set_aside));
  } else if (now < repaired_at_ + kRepairStaysVisible && tolerated_damage_.empty()) {
    condition->set_repaired_damage(PrintableText(last_damage_));
  }
}

}  // namespace terrane::replication
