// The usual LoopThread: it runs a function again and again, with the same pause between the runs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

#include "common/runtime/loop_thread.h"

namespace terrane {

// Stop and the destructor wait for the current run. Poke starts the next run at once.
class Periodic {
 public:
  enum class First : uint8_t { kAtOnce, kAfterPause };

  Periodic(std::chrono::nanoseconds pause, std::function<void()> run, First first = First::kAtOnce) {
    loop_.Start([this, pause, first, run = std::move(run)] {
      for (auto next = first == First::kAtOnce ? pause.zero() : pause; loop_.Pause(next); next = pause) run();
    });
  }

  void Poke() { loop_.Poke(); }
  void Stop() { loop_.Stop(); }

 private:
  LoopThread loop_;
};

}  // namespace terrane
