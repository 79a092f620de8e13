// The hybrid time at which all requests of a batch read (docs/internals/moments.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/timer.h"
#include "net/rpc/status.h"

namespace terrane::proxy {

// The answers so far lack an acknowledged write. Call Moment::Advance, and read the batch again.
inline absl::Status MomentPassed() {
  return rpc::WithReason(Aborted("documents have changed during the read"), v1::ErrorDetail::MOMENT_PASSED);
}
inline bool IsMomentPassed(const absl::Status& status) {
  return absl::IsAborted(status) && rpc::ReasonOf(status) == v1::ErrorDetail::MOMENT_PASSED;
}

// Thread-safe; does not block.
class Moment : public std::enable_shared_from_this<Moment> {
 public:
  Moment(HybridClock* hybrid, const Clock* clock, Timer* timer) : hybrid_(*hybrid), clock_(*clock), timer_(*timer) {}

  // Several requests follow. Otherwise the shard of the first one chooses the time, which costs it nothing.
  void Choose();
  // Begins another batch.
  void Renew();
  // After MomentPassed(): moves to a time that covers all answers. Calls `then` on any thread.
  void Advance(std::function<void(bool)> then);
  // Waits for the running requests. Advances only if an answer has named a later time.
  void Settle(std::function<void(bool)> then);

  struct State {
    uint64_t time = 0;     // 0: not chosen
    uint64_t changes = 0;  // grows with Renew and Advance
    MonotonicTime age{};   // of the batch
    bool is_over = false;  // the batch has taken too long, so each shard now reads its present
  };
  State state() const;

  // For each attempt of a request.
  struct Stamp {
    uint64_t time = 0;  // this field and the next: for the route
    uint64_t known_until = 0;
    uint64_t changes = UINT64_MAX;
    MonotonicTime batch_began{};  // if shards had worked without a pause
  };
  absl::StatusOr<Stamp> Begin(const std::string& shard);
  // `times`: null if the shard has not answered.
  absl::Status End(const std::string& shard, const Stamp& stamp, const v1::ReadTimes* times);

 private:
  bool IsOver(MonotonicTime now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndRound(uint64_t changes);

  HybridClock& hybrid_;
  const Clock& clock_;
  Timer& timer_;
  mutable Mutex mutex_;
  uint64_t time_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t latest_ ABSL_GUARDED_BY(mutex_) = 0;  // that a shard has named
  uint64_t changes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool has_answer_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_passed_ ABSL_GUARDED_BY(mutex_) = false;
  int running_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::flat_hash_map<std::string, uint64_t> known_until_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime began_ ABSL_GUARDED_BY(mutex_) = clock_.Now();
  MonotonicTime worked_ ABSL_GUARDED_BY(mutex_){};  // without the attempts that got no answer
  std::vector<std::function<void(bool)>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::proxy
