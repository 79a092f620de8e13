// Ends a page of a search by time. Limits of bytes are not enough, because a filter can take long for each document.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "shard/core.h"

namespace terrane::shard {

// Use it on one thread at a time.
class PageTime {
 public:
  // The page gets a second without its waits for turns, and at most half of the time that the caller waits.
  PageTime(const CallState& call, const Clock* clock) : clock_(clock) {
    const MonotonicTime now = checked_at_ = clock->Now();
    end_ = now - Scheduler::Waited() + std::chrono::seconds(1);
    if (!call.deadline) return;
    latest_ = now + (*call.deadline - now) / 2;
    halfway_ = now + (latest_ - now) / 2;
  }

  // Call it for each document. Returns the error of CallState::Check.
  absl::Status Visit(const CallState& call) {
    if (++visited_ < next_check_) return absl::OkStatus();
    absl::Status status = call.Check(*clock_);
    const MonotonicTime now = clock_->Now();
    // Quick documents share a look at the clock. Slow ones get one each, or they would pass the deadline together.
    const bool were_quick = now - std::exchange(checked_at_, now) < std::chrono::milliseconds(10);
    between_checks_ = were_quick ? std::min(2 * between_checks_, kCheckEvery) : std::max(between_checks_ / 4, 1);
    next_check_ = visited_ + between_checks_;
    is_halfway_ = now >= halfway_;
    late_ = now >= latest_;
    over_ = late_ || now - Scheduler::Waited() >= end_;
    return status;
  }
  int64_t visited() const { return visited_; }
  // Whether the page should end with this document.
  bool over() const { return over_; }
  // Whether half of the time that the caller waits has passed.
  bool late() const { return late_; }
  // Whether half of that has.
  bool is_halfway() const { return is_halfway_; }

 private:
  const Clock* clock_;
  MonotonicTime end_;
  MonotonicTime latest_ = MonotonicTime::max();
  MonotonicTime halfway_ = MonotonicTime::max();
  MonotonicTime checked_at_;
  int64_t visited_ = 0;
  int between_checks_ = 8;
  int64_t next_check_ = between_checks_;
  bool over_ = false;
  bool late_ = false;
  bool is_halfway_ = false;
};

}  // namespace terrane::shard
