#include "raft/replication/planned_stop.h"

#include <thread>

#include "common/base/status.h"

namespace terrane::replication {

std::optional<ReplicaId> AwaitOtherLeader(const ReplicatedLog& log, std::chrono::milliseconds limit) {
  const MonotonicTime end = Clock::System()->Now() + limit;
  while (Clock::System()->Now() < end) {
    const LeaderState leader = log.Leader();
    if (!leader.is_leader && leader.leader) return leader.leader;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return std::nullopt;
}

void HandOn(ReplicatedLog& log) {
  if (!log.Leader().is_leader || log.Members().size() < 2) return;
  if (log.TransferLeadership().ok()) AwaitOtherLeader(log, std::chrono::milliseconds(500));
}

absl::Status CheckUpToDate(const ReplicatedLog& log) {
  constexpr std::chrono::seconds kLongestLag(5);  // longer than an election
  constexpr std::chrono::seconds kStoreHangs(2);
  if (const std::chrono::milliseconds wait(log.Condition().store_wait_ms()); wait >= kStoreHangs)
    return Unavailable("it has waited ", wait.count() / 1000, " s for its disk");
  const std::optional<MonotonicTime> current = log.LeaderContact();
  if (current && Clock::System()->Now() - *current < kLongestLag) return absl::OkStatus();
  return Unavailable(log.Leader().leader ? "it is catching up with its leader" : "it has no leader");
}

}  // namespace terrane::replication
