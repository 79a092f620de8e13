// A timer and its clock, whose time passes only when a test says so. For one thread.
#pragma once

#include <algorithm>
#include <map>

#include "common/runtime/timer.h"

namespace terrane::testing {

class ManualTimer final : public Timer, public Clock {
 public:
  ManualTimer() : Timer(NoThread()) {}

  // Runs what becomes due, each function at its time.
  void Advance(std::chrono::nanoseconds span) {
    const MonotonicTime end = now_ + span;
    while (!alarms_.empty() && alarms_.begin()->first.first <= end) {
      auto alarm = alarms_.extract(alarms_.begin());
      now_ = std::max(now_, alarm.key().first);
      alarm.mapped()();
    }
    now_ = end;
  }

  Id After(std::chrono::nanoseconds delay, std::function<void()> fn) override {
    alarms_[{now_ + delay, ++last_}] = std::move(fn);
    return last_;
  }
  bool Cancel(Id id) override {
    return std::erase_if(alarms_, [id](const auto& alarm) { return alarm.first.second == id; }) > 0;
  }
  MonotonicTime Now() const override { return now_; }
  WallTime Wall() const override { return std::chrono::duration_cast<WallTime>(now_); }

 private:
  MonotonicTime now_{};
  Id last_ = 0;
  std::map<std::pair<MonotonicTime, Id>, std::function<void()>> alarms_;
};

}  // namespace terrane::testing
