// Replica: tells its peers and its owner how it is doing.
#include <utility>

#include "common/base/disk.h"
#include "raft/replication/replica.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {

// Called on the loop thread, without mutex_.
void Replica::AskOwnerForCondition() {
  const MonotonicTime now = Now();
  if (!options_.describe || now < next_description_) return;
  next_description_ = now + Conditions::kInterval;
  v1::ReplicaCondition described;
  options_.describe(&described);
  const std::lock_guard lock(mutex_);
  described_ = std::move(described);
}

// Called on the loop thread, in each round.
void Replica::AvoidBrokenLinksLocked(MonotonicTime now) {
  if (!core_.IsLeader()) return;
  for (const ReplicaId better : conditions_.BetterConnected(now)) {
    if (core_.TransferLeadership(better, now) == raft::Refusal::kNone) return;
  }
}

v1::ReplicaCondition Replica::ConditionLocked() const {
  const MonotonicTime now = Now();
  v1::ReplicaCondition condition = described_;
  condition.set_version(TERRANE_VERSION);
  if (const std::optional<DiskSpace> space = disk_.Space()) {
    condition.set_disk_free_bytes(static_cast<int64_t>(space->free_bytes));
    condition.set_disk_total_bytes(static_cast<int64_t>(space->total_bytes));
    condition.set_disk_reserve_bytes(static_cast<int64_t>(disk_.Reserve(*space)));
  }
  condition.set_log_bytes(static_cast<int64_t>(writer_.file_bytes()));
  condition.set_sync_ms(std::chrono::duration_cast<std::chrono::milliseconds>(writer_.Delay(now)).count());
  conditions_.AddUnheard(now, &condition);
  DescribeCopyLocked(&condition);
  // A small store is repaired before an operator looks.
  constexpr std::chrono::seconds kRepairStaysVisible(15);
  if (!options_.why_set_aside.empty() && core_.applied() == Position()) {
    if (condition.lacks_state().empty()) condition.set_lacks_state(PrintableText(options_.why_set_aside));
  } else if (now < repaired_at_ + kRepairStaysVisible && tolerated_damage_.empty()) {
    condition.set_repaired_damage(PrintableText(last_damage_));
  }
  return condition;
}

v1::ReplicaCondition Replica::Condition() const {
  const std::lock_guard lock(mutex_);
  return ConditionLocked();
}

}  // namespace terrane::replication
