// Commands are coroutines (common/runtime/task.h). They run on the loop of their connection, and wait without blocking it.
#pragma once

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

// Continues a coroutine on the loop on which it began to wait.
class OnSameLoop {
 public:
  static constexpr bool kIsOneThread = true;

  template <typename Continue>
  void Run(Continue go_on) const {
    frames::Loop::Current() == loop_ ? go_on() : loop_->Post(go_on);
  }

 private:
  frames::Loop* const loop_ = frames::Loop::Current();
};

// `co_await CallbackOnLoop([&](frames::Done done) { ... })` yields the status that `done` gets. Any thread may call
// `done`, and the command continues on its loop.
template <typename Start>
auto CallbackOnLoop(Start start) {
  return Callback<absl::Status, OnSameLoop>(std::move(start));
}

}  // namespace terrane::mongo
