// The workers and the timer of a simulated process.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "common/runtime/executor.h"
#include "common/runtime/timer.h"
#include "simulation/system_world.h"

namespace terrane::simulation {

// Each task is an event of its own. Some come late and are overtaken, as when a thread is stopped.
class SimulatedExecutor final : public Executor {
 public:
  explicit SimulatedExecutor(Process* process) : process_(*process) {}

  bool Post(Task task) override {
    if (stopped_) return false;
    tasks_.emplace(++last_, std::move(task));
    World& world = process_.world();
    const Time delay = world.Chance(970) ? Time(0) : world.Between(50us, 20ms);
    // The event must not own the task, because it outlives this object if the process dies.
    process_.After(delay, [this, id = last_] { tasks_.extract(id).mapped()(); });
    return true;
  }

  // The process is dead. Like any Executor it runs what it has accepted, so that requests end.
  void Stop() override {
    stopped_ = true;
    while (!tasks_.empty()) tasks_.extract(tasks_.begin()).mapped()();
  }

 private:
  Process& process_;
  std::map<uint64_t, Task> tasks_;
  uint64_t last_ = 0;
  bool stopped_ = false;
};

class SimulatedTimer final : public Timer {
 public:
  explicit SimulatedTimer(Process* process) : Timer(NoThread()), process_(*process) {}

  Id After(std::chrono::nanoseconds delay, std::function<void()> fn) override {
    if (stopped_) {
      fn();
      return 0;
    }
    waiting_.emplace(++last_, std::move(fn));
    process_.After(delay, [this, id = last_] {
      if (auto due = waiting_.extract(id)) due.mapped()();
    });
    return last_;
  }
  bool Cancel(Id id) override { return waiting_.erase(id) > 0; }

  // The process is dead. Like any Timer it runs all functions now.
  void Stop() override {
    stopped_ = true;
    while (!waiting_.empty()) waiting_.extract(waiting_.begin()).mapped()();
  }

 private:
  Process& process_;
  std::map<Id, std::function<void()>> waiting_;
  Id last_ = 0;
  bool stopped_ = false;
};

}  // namespace terrane::simulation
