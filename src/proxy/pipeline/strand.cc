#include "proxy/pipeline/strand.h"

namespace terrane::proxy {

void Strand::Start(const Task& first, Task step) {
  step_ = std::move(step);
  first();
  if (EndStep()) Schedule();
}

void Strand::Arrive(Task task, bool is_quick) {
  // The step can end the statement, and free the caller's reference, before this function has returned.
  const std::shared_ptr<Strand> self = shared_from_this();
  {
    MutexLock lock(mutex_);
    arrived_.push_back(std::move(task));
    are_quick_ = are_quick_ && is_quick;
    if (std::exchange(is_running_, true)) return;
  }
  Schedule();
}

void Strand::Schedule() {
  const Task run = [self = shared_from_this()] {
    self->RunStep();
    if (self->EndStep()) self->Schedule();
  };
  while (RunStep(/*only_quick=*/true)) {
    if (!EndStep()) return;
  }
  while (!executor_.Post(run)) {
    is_overloaded_ = true;
    RunStep();
    if (!EndStep()) return;
  }
}

bool Strand::RunStep(bool only_quick) {
  std::vector<Task> tasks;
  {
    MutexLock lock(mutex_);
    if (only_quick && !are_quick_) return false;
    are_quick_ = true;
    tasks.swap(arrived_);
  }
  for (const Task& task : tasks) {
    --expected_;
    task();
  }
  step_();
  return true;
}

bool Strand::EndStep() {
  if (is_stopped_) step_ = nullptr;
  MutexLock lock(mutex_);
  is_running_ = !arrived_.empty();
  return is_running_;
}

}  // namespace terrane::proxy
