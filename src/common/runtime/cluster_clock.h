// The clock of a server process. Its wall time is the machine's while most clocks of the cluster agree with that, and
// otherwise theirs (clock_trust.h). net/rpc/clock_link.h brings the verdicts.
#pragma once

#include <atomic>
#include <chrono>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/runtime/clock_trust.h"

namespace terrane {

// Thread-safe.
class ClusterClock final : public Clock {
 public:
  // How long a new process holds up its work for the first answer.
  static constexpr std::chrono::seconds kPatience{3};

  // `machine` must outlive this object.
  explicit ClusterClock(const Clock* machine);
  // From the first call on, Clock::System() tells this clock's wall time. Only that call's `machine` counts.
  static ClusterClock& OfProcess(const Clock* machine = Clock::Machine());

  MonotonicTime Now() const override { return machine_.Now(); }
  // Never follows a jump of the machine's clock by itself.
  WallTime Wall() const override;

  // Reads the machine's clock, and returns the judgement.
  ClockTrust Look();
  // As in ClockTrust.
  void Hear(const ClockVerdict& verdict, std::chrono::milliseconds error, MonotonicTime voted);
  void HearOfNoJudge();

  // Call it before work that stamps something with the time. Blocks until the metadata service has answered once, or for
  // kPatience from the first call, because shards must also serve without that service.
  void AwaitFirstAnswer();

 private:
  const Clock& machine_;
  Mutex mutex_;
  ConditionVariable answered_;
  ClockTrust trust_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::chrono::steady_clock::time_point> patient_until_ ABSL_GUARDED_BY(mutex_);
  std::atomic<WallTime> trusted_zero_;
};

}  // namespace terrane
