// Runs requests so that long ones do not delay short ones.
//
// Each request begins as a short one. Those get as many threads as the disk can serve. A request that has used a core for
// some milliseconds continues as a long one: it frees its place for the next short one, and takes turns with the other
// long ones of the process (long_turns.h). There is one turn for each core.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/runtime/executor.h"

namespace terrane {

class Scheduler final : public Executor {
 public:
  explicit Scheduler(std::string name);
  ~Scheduler() override;

  // The static functions concern the task of the calling thread. They do nothing unless a Scheduler runs it.

  // Call it now and then during work that may be long. Waits for a turn if the task needs one. The wait ends early if
  // `cancelled` returns true, which may be null, and when half of the time up to the deadline has passed. `user` is any
  // number that tells users apart.
  static void TakeTurn(uint32_t user, std::optional<MonotonicTime> deadline, const std::function<bool()>& cancelled);
  // Call it before a wait. Others can use the turn until the next TakeTurn.
  static void GiveUpTurn();
  // How long the task has waited for turns.
  static std::chrono::nanoseconds Waited();

  struct Figures {
    int64_t long_requests = 0;  // that run or wait now
    std::chrono::nanoseconds waited{0};
  };
  // Of the whole process.
  static Figures Count();

 private:
  class RunningTask;
  bool Run(const Task& task) override;
};

}  // namespace terrane
