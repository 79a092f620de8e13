#include "migration/transfer/core_use.h"

#include <ctime>
#include <utility>

#include "common/runtime/machine_cores.h"

namespace terrane::shard {
namespace {

std::chrono::nanoseconds CpuTime(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

std::chrono::nanoseconds CoreUse::TimeOfThreadSinceLastCall() {
  const std::chrono::nanoseconds now = CpuTime(CLOCK_THREAD_CPUTIME_ID);
  thread_local std::chrono::nanoseconds last = now;
  return now - std::exchange(last, now);
}

bool CoreUse::AreRequestsShortOfCores(MonotonicTime now) {
  constexpr double kBusyShare = 0.75;
  const std::chrono::nanoseconds of_process = CpuTime(CLOCK_PROCESS_CPUTIME_ID);
  const std::chrono::duration<double> used =
      of_process - std::exchange(of_process_, of_process) - std::exchange(background_, {});
  const std::chrono::duration<double> passed = now - std::exchange(measured_, now);
  return used > kBusyShare * CoresForThisProcess() * passed;
}

}  // namespace terrane::shard
