// Runs a statement in steps on an executor, one step at a time. So the statement needs no locks, although answers arrive
// on any thread.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/runtime/executor.h"

namespace terrane::proxy {

class Strand : public std::enable_shared_from_this<Strand> {
 public:
  using Task = std::function<void()>;

  explicit Strand(Executor* executor) : executor_(*executor) {}

  // Runs `first` during this call. From then on, `step` runs after each group of tasks that have arrived.
  void Start(const Task& first, Task step);
  // Hands over the result of something that Expect has announced. Thread-safe; never blocks. `is_quick`: the task
  // and its step take so little time that they need not go to the executor.
  void Arrive(Task task, bool is_quick = false);

  // ---- only for tasks and steps ---------------------------------------------------------------------------------------

  // Announces one call of Arrive.
  void Expect() { ++expected_; }
  // The same, as a callback for any thread. Its arguments are copied for `then`, which runs as a task.
  template <typename Then>
  auto Await(Then then) {
    Expect();
    return [self = shared_from_this(), then = std::move(then)](auto... arguments) {
      self->Arrive([then, arguments...] { then(arguments...); });
    };
  }
  // Asks for another step, after the other work of the executor.
  void StepAgain() {
    Await([] {})();
  }
  bool is_waiting() const { return expected_ > 0; }
  // The executor has refused a step, so this one runs on the thread of an answer. It must not take long.
  bool is_overloaded() const { return is_overloaded_; }
  // Frees `step` after it has returned. REQUIRES: !is_waiting().
  void Stop() { is_stopped_ = true; }

 private:
  void Schedule();
  // With `only_quick`, it may do nothing and return false.
  bool RunStep(bool only_quick = false);
  // Returns true if tasks have arrived, and the caller must see to the next step.
  bool EndStep();

  Executor& executor_;
  Task step_;
  int expected_ = 0;
  bool is_overloaded_ = false;
  bool is_stopped_ = false;

  Mutex mutex_;
  std::vector<Task> arrived_ ABSL_GUARDED_BY(mutex_);
  bool are_quick_ ABSL_GUARDED_BY(mutex_) = true;
  bool is_running_ ABSL_GUARDED_BY(mutex_) = true;  // a step runs or is scheduled
};

}  // namespace terrane::proxy
