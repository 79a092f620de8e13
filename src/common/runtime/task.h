// Coroutines. They wait without blocking a thread, and continue on the thread that ends the wait.
#pragma once

#include <atomic>
#include <coroutine>
#include <cstdlib>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "common/base/status.h"

namespace terrane {

// A result and the coroutine that waits for it. Whichever comes second continues the coroutine. With `OneThread`, the
// same thread must call Wait and Deliver, which saves them an atomic exchange.
template <typename T, bool OneThread = false>
class Rendezvous {
 public:
  bool HasResult() const { return has_one_.load(std::memory_order_acquire); }
  // False: the result is there. Not inlined, because another thread may free the coroutine before this returns.
  [[gnu::noinline]] bool Wait(std::coroutine_handle<> waiting) {
    waiting_ = waiting;
    return !ComesSecond();
  }
  void Set(T result) { result_.emplace(std::move(result)); }
  [[gnu::noinline]] void Deliver() {
    if (ComesSecond()) waiting_.resume();
  }
  T Take() { return *std::move(result_); }

 private:
  bool ComesSecond() {
    if constexpr (OneThread) {
      const bool second = has_one_.load(std::memory_order_relaxed);
      has_one_.store(true, std::memory_order_relaxed);
      return second;
    } else {
      return has_one_.exchange(true, std::memory_order_acq_rel);
    }
  }

  std::optional<T> result_;
  std::coroutine_handle<> waiting_;
  std::atomic<bool> has_one_{false};
};

// Begins at once, and ends with a T. Its caller must await it once. Tasks that are awaited later run side by side.
template <typename T = absl::Status>
class [[nodiscard]] Task {
 public:
  struct Promise;
  using promise_type = Promise;
  using Handle = std::coroutine_handle<Promise>;

  struct ResumeCaller : std::suspend_always {
    void await_suspend(Handle ended) noexcept { ended.promise().result.Deliver(); }
  };
  struct Promise {
    Promise() = default;  // or the arguments of the coroutine would fill an aggregate
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
    std::suspend_never initial_suspend() { return {}; }
    ResumeCaller final_suspend() noexcept { return {}; }
    void return_value(T value) { result.Set(std::move(value)); }
    void unhandled_exception() { std::abort(); }

    Rendezvous<T> result;
  };
  struct Awaiter {
    bool await_ready() const { return result->HasResult(); }
    bool await_suspend(std::coroutine_handle<> caller) const { return result->Wait(caller); }
    T await_resume() const { return result->Take(); }

    Rendezvous<T>* result;
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Task() {
    if (handle_) handle_.destroy();
  }

  Awaiter operator co_await() const { return {&handle_.promise().result}; }

 private:
  explicit Task(Handle handle) : handle_(handle) {}

  Handle handle_;
};

// A coroutine that no caller awaits. It frees itself.
//
// It begins only when its caller discards this object. GCC counts the users of a coroutine's frame without atomics, and the
// call is one of them until it returns. So no other thread may end the coroutine before then.
class Detached {
 public:
  struct Promise {
    Detached get_return_object() { return Detached(std::coroutine_handle<Promise>::from_promise(*this)); }
    std::suspend_always initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::abort(); }
  };
  using promise_type = Promise;

  Detached(const Detached&) = delete;
  Detached& operator=(const Detached&) = delete;
  ~Detached() { handle_.resume(); }

 private:
  explicit Detached(std::coroutine_handle<> handle) : handle_(handle) {}

  std::coroutine_handle<> handle_;
};

// For callers that are no coroutines: `then` gets the result.
template <typename T, typename Then>
Detached WhenEnded(Task<T> task, Then then) {
  T result = co_await task;
  then(std::move(result));
}

// Says where a coroutine continues after a callback. Such an object is made on the thread that begins the wait.
struct OnThreadOfCallback {
  // Whether Run always uses the thread that has made the object.
  static constexpr bool kIsOneThread = false;

  template <typename Continue>
  void Run(Continue go_on) const {
    go_on();
  }
};

template <typename T, typename Where, typename Start>
class CallbackAwaiter {
 public:
  explicit CallbackAwaiter(Start start) : start_(std::move(start)) {}

  bool await_ready() const { return false; }
  bool await_suspend(std::coroutine_handle<> waiting) {
    start_([this](T value) {
      result_.Set(std::move(value));
      where_.Run([this] { result_.Deliver(); });
    });
    return result_.Wait(waiting);
  }
  T await_resume() { return result_.Take(); }

 private:
  Start start_;
  [[no_unique_address]] Where where_;
  Rendezvous<T, Where::kIsOneThread> result_;
};

// Awaits a function with a callback: `co_await Callback<int>([&](auto then) { ... })` yields what `then` gets. If `then`
// is called before the function returns, the coroutine stays on its thread. Otherwise `Where` chooses the thread.
template <typename T = absl::Status, typename Where = OnThreadOfCallback, typename Start>
CallbackAwaiter<T, Where, Start> Callback(Start start) {
  return CallbackAwaiter<T, Where, Start>(std::move(start));
}

#define TERRANE_CO_RETURN_IF_ERROR(expr)                \
  do {                                                  \
    absl::Status terrane_status = (expr);               \
    if (!terrane_status.ok()) co_return terrane_status; \
  } while (false)

#define TERRANE_CO_ASSIGN_OR_RETURN(lhs, expr) \
  TERRANE_CO_ASSIGN_OR_RETURN_IMPL(TERRANE_STATUS_CONCAT(terrane_or_, __LINE__), lhs, expr)
// NOLINTBEGIN(bugprone-macro-parentheses): these arguments are declared here
#define TERRANE_CO_ASSIGN_OR_RETURN_IMPL(var, lhs, expr) \
  auto var = (expr);                                     \
  if (!var.ok()) co_return std::move(var).status();      \
  lhs = *std::move(var)
// NOLINTEND(bugprone-macro-parentheses)

}  // namespace terrane
