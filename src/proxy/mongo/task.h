// Commands are coroutines (common/runtime/task.h). They run on the loop of their connection, and wait without blocking it.
#pragma once

#include <coroutine>
#include <utility>

#include "absl/status/status.h"
#include "common/runtime/task.h"
#include "net/frames/call.h"
#include "net/frames/loop.h"

namespace terrane::mongo {

using Task = terrane::Task<>;

inline Task Ended(absl::Status status) {
  co_return status;
}

// Awaits a function with a callback: `co_await UntilDone([&](frames::Done done) { ... })` yields the status that `done`
// gets, on any thread.
template <typename Start>
class UntilDone {
 public:
  explicit UntilDone(Start start) : start_(std::move(start)) {}

  bool await_ready() const { return false; }
  bool await_suspend(std::coroutine_handle<> waiting) {
    start_([this](absl::Status status) {
      status_ = std::move(status);
      frames::Loop::Current() == loop_ ? Resume() : loop_->Post([this] { Resume(); });
    });
    waiting_ = waiting;
    return !done_;
  }
  absl::Status await_resume() { return std::move(status_); }

 private:
  void Resume() {
    done_ = true;
    if (waiting_) waiting_.resume();
  }

  Start start_;
  frames::Loop* const loop_ = frames::Loop::Current();
  absl::Status status_;
  // Only the loop uses these two.
  std::coroutine_handle<> waiting_;  // null while start_ runs
  bool done_ = false;
};

}  // namespace terrane::mongo
