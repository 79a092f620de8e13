// Tells whether requests alone keep the cores of this process busy, while moves run beside them.
#pragma once

#include <chrono>

#include "common/base/clock.h"

namespace terrane::shard {

// Not thread-safe.
class CoreUse {
 public:
  // CPU time of the calling thread; 0 in its first call.
  static std::chrono::nanoseconds TimeOfThreadSinceLastCall();

  // Moves have used so much CPU time.
  void NoteBackground(std::chrono::nanoseconds time) { background_ += time; }
  // For the time since the last call.
  bool AreRequestsShortOfCores(MonotonicTime now);

 private:
  MonotonicTime measured_{0};
  std::chrono::nanoseconds of_process_{0};  // until then
  std::chrono::nanoseconds background_{0};  // since then
};

}  // namespace terrane::shard
