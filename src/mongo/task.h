// Commands are coroutines. They run on the loop of their connection, and wait without blocking it.
//
// GCC 12 destroys some temporaries of a co_await expression twice. So lambdas in such an expression capture only
// references, and aggregates get a name before it.
#pragma once

#include <coroutine>
#include <cstdlib>
#include <utility>

#include "absl/status/status.h"
#include "frames/call.h"
#include "frames/loop.h"

namespace terrane::mongo {

// Begins at once, and ends with a status. Its caller must await it.
class [[nodiscard]] Task {
 public:
  struct Promise;
  using promise_type = Promise;
  using Handle = std::coroutine_handle<Promise>;
  struct ResumeCaller : std::suspend_always {
    std::coroutine_handle<> await_suspend(Handle ended) noexcept { return ended.promise().caller; }
  };
  struct Promise {
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
    std::suspend_never initial_suspend() { return {}; }
    ResumeCaller final_suspend() noexcept { return {}; }
    void return_value(absl::Status value) { status = std::move(value); }
    void unhandled_exception() { std::abort(); }

    absl::Status status;
    std::coroutine_handle<> caller = std::noop_coroutine();
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Task() {
    if (handle_) handle_.destroy();
  }

  bool await_ready() const { return handle_.done(); }
  void await_suspend(std::coroutine_handle<> caller) { handle_.promise().caller = caller; }
  absl::Status await_resume() { return std::move(handle_.promise().status); }

 private:
  explicit Task(Handle handle) : handle_(handle) {}
  Handle handle_;
};

inline Task Ended(absl::Status status) {
  co_return status;
}

// A coroutine that no caller awaits. It frees itself.
struct Detached {
  struct Promise {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::abort(); }
  };
  using promise_type = Promise;
};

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

#define TERRANE_CO_RETURN_IF_ERROR(expr)                \
  do {                                                  \
    absl::Status terrane_status = (expr);               \
    if (!terrane_status.ok()) co_return terrane_status; \
  } while (false)

}  // namespace terrane::mongo
