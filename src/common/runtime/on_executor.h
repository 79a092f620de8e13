// Lets a coroutine continue on a thread of an executor.
#pragma once

#include <coroutine>

#include "common/base/status.h"
#include "common/runtime/executor.h"

namespace terrane {

// `co_await OnExecutor(executor)` yields kUnavailable if the executor refuses. The coroutine then stays on its thread.
class OnExecutor : public std::suspend_always {
 public:
  explicit OnExecutor(Executor* executor) : executor_(executor) {}

  // Not inlined, because another thread may free the coroutine before this returns.
  [[gnu::noinline]] bool await_suspend(std::coroutine_handle<> waiting) {
    if (executor_->Post([waiting] { waiting.resume(); })) return true;
    is_refused_ = true;
    return false;
  }
  absl::Status await_resume() const {
    return is_refused_ ? Unavailable("the server is overloaded or stopping") : absl::OkStatus();
  }

 private:
  Executor* executor_;
  bool is_refused_ = false;
};

}  // namespace terrane
