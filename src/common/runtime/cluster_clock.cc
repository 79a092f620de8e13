#include "common/runtime/cluster_clock.h"

namespace terrane {
namespace {

WallTime ZeroOfClock(const Clock& clock) {
  constexpr int kReadings = 5;
  for (int reading = 1;; ++reading) {
    const MonotonicTime before = clock.Now();
    const WallTime wall = clock.Wall();
    // A pause of the thread between the two would look like a jump.
    if (clock.Now() - before < std::chrono::microseconds(500) || reading == kReadings)
      return wall - std::chrono::duration_cast<WallTime>(before);
  }
}

}  // namespace

ClusterClock::ClusterClock(const Clock* machine)
    : machine_(*machine), trust_(ZeroOfClock(*machine)), trusted_zero_(trust_.TrustedZero()) {}

ClusterClock& ClusterClock::OfProcess(const Clock* machine) {
  static ClusterClock* const clock = [machine] {
    auto* const made = new ClusterClock(machine);
    Clock::TakeSystemWallFrom(made);
    return made;
  }();
  return *clock;
}

WallTime ClusterClock::Wall() const {
  constexpr std::chrono::milliseconds kRounding(2);
  const WallTime shown = machine_.Wall();
  const WallTime counted =
      trusted_zero_.load(std::memory_order_relaxed) + std::chrono::duration_cast<WallTime>(machine_.Now());
  return std::chrono::abs(shown - counted) <= kRounding ? shown : counted;
}

ClockTrust ClusterClock::Look() {
  const MutexLock lock(mutex_);
  trust_.Look(ZeroOfClock(machine_), machine_.Now());
  trusted_zero_ = trust_.TrustedZero();
  return trust_;
}

void ClusterClock::Hear(const ClockVerdict& verdict, std::chrono::milliseconds error, MonotonicTime voted) {
  const MutexLock lock(mutex_);
  trust_.Hear(verdict, error, voted);
  trusted_zero_ = trust_.TrustedZero();
  answered_.notify_all();
}

void ClusterClock::HearOfNoJudge() {
  const MutexLock lock(mutex_);
  trust_.HearOfNoJudge();
  answered_.notify_all();
}

void ClusterClock::AwaitFirstAnswer() {
  MutexLock lock(mutex_);
  if (!patient_until_) patient_until_ = std::chrono::steady_clock::now() + kPatience;
  answered_.wait_until(lock, *patient_until_,
                       [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return trust_.HasAnswer(); });
}

}  // namespace terrane
