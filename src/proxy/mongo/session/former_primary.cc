#include "proxy/mongo/session/former_primary.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "proxy/transaction/transactions.h"

namespace terrane::mongo {
namespace {

// A driver that polls for the primary does so every 10 s. Later, only clients that have chosen this member still use it.
constexpr std::chrono::seconds kTimeForDriversToLeave{15};
// A driver that has not left yet can finish its transaction here.
constexpr std::chrono::seconds kLongestPauseAtFormerPrimary{1};

}  // namespace

void FormerPrimary::OnTime() {
  const MonotonicTime now = Clock::System()->Now();
  const v1::ReplicaSetView set = shared_.topology.Get().set;
  const bool is_primary = set.primary() == set.me();
  if (std::exchange(was_primary_, is_primary)) aborts_until_ = now + kTimeForDriversToLeave;
  if (!is_primary && now < aborts_until_) AbortIdleTransactions(now);
  frames::Loop::Current()->WakeAt(now + Topology::kBetweenHeartbeats, weak_from_this());
}

void FormerPrimary::AbortIdleTransactions(MonotonicTime now) {
  for (const std::string& name : shared_.proxy.transactions->Count().open) {
    const std::optional<Session> of_driver = shared_.sessions.Find(name);
    if (!of_driver || now - of_driver->used < kLongestPauseAtFormerPrimary) continue;
    shared_.proxy.transactions->EndSessions(name);
    shared_.cursors.KillOfTransaction(name);
  }
}

}  // namespace terrane::mongo
