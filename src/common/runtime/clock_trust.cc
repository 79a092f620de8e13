#include "common/runtime/clock_trust.h"

#include <algorithm>

namespace terrane {

void ClockTrust::Look(WallTime machine_zero, MonotonicTime now) {
  if (std::chrono::abs(machine_zero - machine_) > kClocksAgree) jumped_ = now;
  machine_ = machine_zero;
  // Without a verdict there is no better clock, so a step that lasts is believed.
  if (!judged_ && !IsOnProbation(now)) reference_ = machine_;
}

void ClockTrust::Hear(const ClockVerdict& verdict, std::chrono::milliseconds error, MonotonicTime voted) {
  reference_ = verdict.zero;
  judged_ = true;
  error_ = error;
  voted_ = voted;
  state_ = verdict.kind == ClockVerdict::Kind::kSure ? State::kSure : State::kUnsure;
}

WallTime ClockTrust::TrustedZero() const {
  if (IsSuspect()) return reference_;
  return reference_ + std::clamp(Offset(), -kLeeway - error_, kLeeway + error_);
}

bool ClockTrust::IsSure() const {
  if (state_ == State::kNoJudge) return !IsSuspect();
  // All clocks may have been wrong, and are being corrected. The next verdict tells.
  return state_ == State::kSure && (!jumped_ || *jumped_ <= voted_);
}

ClockVote ClockTrust::Vote(MonotonicTime now) const {
  ClockVote vote;
  vote.zero = machine_;
  vote.jumped = IsOnProbation(now);
  if (judged_) vote.standing = reference_;
  return vote;
}

bool ClockBridge::Measure(MonotonicTime sent, MonotonicTime theirs, MonotonicTime received) {
  // NTP changes the speed of each clock by at most 0.05 %.
  const MonotonicTime drift = (received - measured_.value_or(received)) / 1000;
  const MonotonicTime least = std::max(theirs - received, least_ - drift);
  const MonotonicTime most = std::min(theirs - sent, most_ + drift);
  const bool is_first = !measured_;
  const bool fits = !is_first && least <= most;
  const bool contradicts = !is_first && least - most > kClocksAgree / 10;
  least_ = fits ? least : theirs - received;
  most_ = fits ? most : theirs - sent;
  measured_ = received;
  return !contradicts;
}

}  // namespace terrane
