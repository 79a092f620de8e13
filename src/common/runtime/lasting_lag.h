// Tells lasting overload from the backlog after a stall, such as a stopped process, a failover or a slow disk. Requests
// wait too long in both cases, but a backlog ends by itself, so none of its requests needs to be refused. Pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "common/base/clock.h"

namespace terrane {

class LastingLag {
 public:
  // A lag lasts when it is this many times as long as a request may wait in one queue.
  static constexpr int kPatienceInQueueTimes = 60;
  // A server that is 80% busy needs four times as long as a stall to catch up.
  static constexpr int kCatchingUpInStalls = 4;
  static constexpr std::chrono::seconds kLongestCatchingUp{30};

  // In the period of this length that ends now, requests have waited too long: about for `wait`.
  void NoteLate(MonotonicTime now, std::chrono::nanoseconds length, std::chrono::nanoseconds wait,
                std::chrono::nanoseconds queue_time) {
    const std::chrono::nanoseconds patience = kPatienceInQueueTimes * queue_time;
    if (is_late_) {
      late_for_ += std::min(length, patience / 4);  // a further stall proves little
    } else if (now < resumes_until_) {
      late_for_ = patience;
    } else {
      late_for_ = {};
      NoteStall(now, wait);
    }
    is_late_ = true;
    lasts_ = late_for_ >= patience && now >= excused_until_;
    if (lasts_) resumes_until_ = now + patience / 2;
  }
  void NoteInTime() { is_late_ = lasts_ = false; }
  // The server may have done nothing for so long.
  void NoteStall(MonotonicTime now, std::chrono::nanoseconds length) {
    if (now < resumes_until_) return;
    const auto catching_up = std::min<std::chrono::nanoseconds>(kCatchingUpInStalls * length, kLongestCatchingUp);
    excused_until_ = std::max<MonotonicTime>(excused_until_, now + catching_up);
  }

  bool lasts() const { return lasts_; }

 private:
  bool is_late_ = false;
  bool lasts_ = false;
  std::chrono::nanoseconds late_for_{0};
  MonotonicTime excused_until_{0};
  // Refusals end the lag, but not the overload. So until this time, a new lag continues the last one.
  MonotonicTime resumes_until_{0};
};

}  // namespace terrane
