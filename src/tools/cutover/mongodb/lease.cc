#include "tools/cutover/mongodb/lease.h"

namespace terrane::cutover::mongodb {
namespace {

constexpr std::chrono::milliseconds kBetweenHeartbeats(200), kBetweenLooksAtHeartbeats(25), kTrustInAHeartbeat(500);
constexpr int kSilentLooksAtADeadTool = 60;

}  // namespace

// The session meets the same errors.
Lease::Lease(RecordStore store, int64_t tool) : store_(std::move(store)), tool_(tool) {
  heartbeats_.emplace(
      kBetweenHeartbeats, [this] { store_.SendHeartbeat(tool_, /*ends=*/false).IgnoreError(); },
      Periodic::First::kAfterPause);
}

Lease::~Lease() {
  heartbeats_.reset();
  store_.SendHeartbeat(tool_, /*ends=*/true).IgnoreError();
}

absl::StatusOr<bool> LeaseWatch::IsHeld() {
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const int64_t count, store_.ReadHeartbeat());
    const int64_t before = std::exchange(count_, count);
    if (count != before) silent_looks_ = 0;
    if (count == 0) return false;
    if (count != before && before != 0) trusted_until_ = Clock::System()->Now() + kTrustInAHeartbeat;
    if (Clock::System()->Now() < trusted_until_) return true;
    if (silent_looks_ == kSilentLooksAtADeadTool) return false;
    ++silent_looks_;
    std::this_thread::sleep_for(kBetweenLooksAtHeartbeats);
  }
}

}  // namespace terrane::cutover::mongodb
