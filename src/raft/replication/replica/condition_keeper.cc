#include "raft/replication/replica/condition_keeper.h"

#include <string>

#include "common/base/disk.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"

namespace terrane::replication {

void ConditionKeeper::AskOwner() {
  const MonotonicTime now = Now();
  if (!options_.describe || now < next_description_) return;
  next_description_ = now + Conditions::kInterval;
  v1::ReplicaCondition described;
  options_.describe(&described);
  const MutexLock lock(mutex());
  described_ = std::move(described);
}

v1::ReplicaCondition ConditionKeeper::OwnLocked() const {
  const MonotonicTime now = Now();
  v1::ReplicaCondition condition = described_;
  condition.set_version(TERRANE_VERSION);
  if (const std::optional<DiskSpace> space = disk_.Space()) {
    condition.set_disk_free_bytes(static_cast<int64_t>(space->free_bytes));
    condition.set_disk_total_bytes(static_cast<int64_t>(space->total_bytes));
    condition.set_disk_reserve_bytes(static_cast<int64_t>(disk_.Reserve(*space)));
  }
  condition.set_store_lacks_space(disk_.IsNearlyFull());
  const MemberLock member_lock = LockOfThisMember();
  condition.set_is_locked(member_lock != MemberLock::kNone);
  condition.set_holds_writes(member_lock == MemberLock::kOfPrimary);
  condition.set_log_bytes(static_cast<int64_t>(writer_.file_bytes()));
  condition.set_sync_ms(std::chrono::duration_cast<std::chrono::milliseconds>(writer_.Delay(now)).count());
  peers_.AddUnheard(now, &condition);
  const StateHealth::Lack& lack = health_.lack();
  condition.set_lacks_state(lack.why.empty() && download_.offer() ? std::string(kBehindTheLog) : lack.why);
  if (download_.offer() || lack.needed) download_.DescribeLocked(condition.mutable_copy());
  health_.DescribeDamageLocked(now, &condition);
  return condition;
}

void ConditionKeeper::NoteDiskLocked(MonotonicTime now) {
  raft::DiskSample sample;
  sample.writes = writer_.bytes_written();  // first, so that the delay is at least as new
  sample.log_delay = writer_.Delay(now);
  sample.writing = writer_.write_began().count() != 0;
  sample.store_wait = std::chrono::milliseconds(described_.store_wait_ms());
  if (LockOfThisMember() == MemberLock::kOfSecondary) {
    // Its store waits until the unlock. So it hands the leadership on, and gets no transfer, as if its disk hung.
    sample.store_wait = std::chrono::hours(1);
    return core_.NoteDisk(sample, now);
  }
  core_.NoteDisk(sample, now);
  if (std::exchange(disk_slow_, core_.disk().IsSlow()) || !disk_slow_) return;
  LogWarn("replication", "the disk is slow; a leader transfers its leadership if another replica is faster",
          {{"group", options_.identity.group},
           {"replica", options_.identity.replica},
           {"log_ms", std::chrono::duration_cast<std::chrono::milliseconds>(sample.log_delay).count()},
           {"store_ms", described_.store_wait_ms()}});
}

void ConditionKeeper::AvoidBrokenLinksLocked(MonotonicTime now) {
  if (!core_.IsLeader()) return;
  for (const ReplicaId better : peers_.BetterConnected(now)) {
    if (core_.TransferLeadership(better, now) == raft::Refusal::kNone) return;
  }
}

}  // namespace terrane::replication
