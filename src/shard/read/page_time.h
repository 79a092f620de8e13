// Ends a page of a search by time. Limits of bytes are not enough, because a filter can take long for each document.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "shard/core.h"

namespace terrane::shard {

// Use it on one thread at a time.
class PageTime {
 public:
  // The page gets a second without its waits for turns, and at most half of the time that the caller waits.
  PageTime(const CallState& call, const Clock* clock) : clock_(clock) {
    const MonotonicTime now = clock->Now();
    end_ = now - Scheduler::Waited() + std::chrono::seconds(1);
    if (!call.deadline) return;
    latest_ = now + (*call.deadline - now) / 2;
    halfway_ = now + (latest_ - now) / 2;
  }

  // Call it for each document. Returns the error of CallState::Check.
  absl::Status Visit(const CallState& call) {
    if (++visited_ % kCheckEvery != 0) return absl::OkStatus();
    absl::Status status = call.Check(*clock_);
    const MonotonicTime now = clock_->Now();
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
  int64_t visited_ = 0;
  bool over_ = false;
  bool late_ = false;
  bool is_halfway_ = false;
};

}  // namespace terrane::shard
