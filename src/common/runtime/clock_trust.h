// Decides how far a process believes the wall clock of its machine, and which time it uses instead. Pure.
//
// Clocks are named by their zeros (clock_poll.h). Here all zeros refer to the monotonic clock of this process.
#pragma once

#include <chrono>
#include <optional>

#include "common/base/clock.h"
#include "common/runtime/clock_poll.h"

namespace terrane {

// Not thread-safe.
class ClockTrust {
 public:
  // A clock that has jumped counts for a new time only after it has stayed there this long.
  static constexpr std::chrono::seconds kProbation{20};
  // No process uses a time that is farther from the majority's, so any two accept each other's hybrid times.
  static constexpr std::chrono::milliseconds kLeeway{200};

  explicit ClockTrust(WallTime machine_zero) : machine_(machine_zero), reference_(machine_zero) {}

  // Takes a new reading of the machine's clock.
  void Look(WallTime machine_zero, MonotonicTime now);
  // Takes a kSure or kUnsure verdict on a vote that was cast at `voted`. Its zero may be off by `error`.
  void Hear(const ClockVerdict& verdict, std::chrono::milliseconds error, MonotonicTime voted);
  // The metadata service cannot judge clocks.
  void HearOfNoJudge() { state_ = State::kNoJudge; }

  // Of the time that the process uses.
  WallTime TrustedZero() const;
  // How far the machine's clock is ahead of the majority's. Before any verdict: of its own earlier readings.
  std::chrono::milliseconds Offset() const { return machine_ - reference_; }
  // The process does not use the machine's clock.
  bool IsSuspect() const { return std::chrono::abs(Offset()) > kClocksAgree + error_; }
  // Whether the trusted time may decide what has expired. Without a judge, the caller needs a second opinion.
  bool IsSure() const;
  bool HasAnswer() const { return state_ != State::kUnheard; }
  bool HasJudge() const { return state_ == State::kSure || state_ == State::kUnsure; }
  // Its `machine` is empty.
  ClockVote Vote(MonotonicTime now) const;
  // When the machine's clock last jumped.
  std::optional<MonotonicTime> jumped() const { return jumped_; }

 private:
  enum class State { kUnheard, kNoJudge, kUnsure, kSure };

  bool IsOnProbation(MonotonicTime now) const { return jumped_ && now - *jumped_ < kProbation; }

  WallTime machine_;
  WallTime reference_;
  bool judged_ = false;  // reference_ comes from a verdict
  std::chrono::milliseconds error_{0};
  State state_ = State::kUnheard;
  std::optional<MonotonicTime> jumped_;
  MonotonicTime voted_{0};  // for the last verdict
};

// Relates the monotonic clock of this process to another one. That one was read between a request and its answer, so each
// call gives bounds, and a slow call does not spoil what a quick one has shown. Not thread-safe.
class ClockBridge {
 public:
  // Returns false if the reading contradicts the earlier ones, because a machine stood still. It then replaces them.
  bool Measure(MonotonicTime sent, MonotonicTime theirs, MonotonicTime received);

  // These need a measurement.
  WallTime ToTheirs(WallTime zero) const { return zero - Ahead(); }
  WallTime ToOurs(WallTime zero) const { return zero + Ahead(); }
  std::chrono::milliseconds Error() const { return std::chrono::ceil<std::chrono::milliseconds>((most_ - least_) / 2); }

 private:
  std::chrono::milliseconds Ahead() const {
    return std::chrono::round<std::chrono::milliseconds>((least_ + most_) / 2);
  }

  // How far their clock is ahead.
  MonotonicTime least_{0};
  MonotonicTime most_{0};
  std::optional<MonotonicTime> measured_;
};

}  // namespace terrane
