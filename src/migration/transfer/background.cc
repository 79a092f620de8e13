#include "migration/transfer/background.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <future>
#include <optional>
#include <utility>

#include "common/base/clock.h"
#include "common/runtime/machine_cores.h"

namespace terrane::shard {
namespace {

constexpr int32_t kLowNice = 5;

// The kernel's struct sched_attr, which the C library of Debian 12 lacks.
struct Scheduling {
  uint32_t size = sizeof(Scheduling);
  uint32_t policy = SCHED_BATCH;
  uint64_t flags = 0;
  int32_t nice = kLowNice;
  uint32_t priority = 0;
  // From Linux 6.12 on, a thread with a long time slice gives way at once when one with a short slice wakes.
  uint64_t slice_ns = 20'000'000;
  uint64_t deadline = 0;
  uint64_t period = 0;
};

thread_local uint32_t present_policy = SCHED_OTHER;
thread_local int32_t present_nice = 0;

// It does not repeat a call that has failed.
bool SetPolicy(uint32_t policy, int32_t nice = kLowNice) {
  if (present_policy == policy && present_nice == nice) return true;
  present_policy = policy;
  present_nice = nice;
  const Scheduling scheduling{.policy = policy, .nice = nice};
  return syscall(SYS_sched_setattr, 0, &scheduling, 0) == 0;
}

// How long the calling thread has waited for a core in its life. nullopt: the kernel does not say.
std::optional<std::chrono::nanoseconds> WaitedForACore() {
  int64_t ran = 0;
  int64_t waited = 0;
  if (!(std::ifstream("/proc/thread-self/schedstat") >> ran >> waited) || ran == 0) return std::nullopt;
  return std::chrono::nanoseconds(waited);
}

bool MayLeaveIdleCores() {
  static const bool may =
      std::async(std::launch::async, [] { return SetPolicy(SCHED_IDLE) && SetPolicy(SCHED_BATCH); }).get();
  return may;
}

thread_local bool in_idle_work = false;
thread_local bool prefers_idle = false;

void ChoosePolicy() {
  if (in_idle_work && prefers_idle) {
    SetPolicy(SCHED_IDLE);
  } else if (present_policy == SCHED_IDLE) {
    SetPolicy(SCHED_BATCH);
  }
}

}  // namespace

int ThreadsOfOneJob() {
  const int cores = CoresForThisProcess();
  return std::clamp(cores / 4, std::min(cores, 2), 8);
}

void YieldToRequests() {
  if (!SetPolicy(SCHED_BATCH)) setpriority(PRIO_PROCESS, static_cast<id_t>(syscall(SYS_gettid)), kLowNice);
}

void ChoosePriority(Priority priority) {
  constexpr std::chrono::milliseconds kBetweenLooks(300);
  constexpr std::chrono::seconds kAfterStarving(3);
  thread_local MonotonicTime looked{0};
  thread_local MonotonicTime next_look{0};
  thread_local std::optional<std::chrono::nanoseconds> waited;
  const MonotonicTime now = Clock::System()->Now();
  if (priority != Priority::kIdleCores) {
    prefers_idle = false;
  } else if (now >= next_look && MayLeaveIdleCores()) {
    const auto before = std::exchange(waited, WaitedForACore());
    const MonotonicTime passed = now - std::exchange(looked, now);
    prefers_idle = waited && (!before || *waited - *before < passed * 9 / 10);
    next_look = now + (prefers_idle ? kBetweenLooks : kAfterStarving);
  }
  ChoosePolicy();
  if (present_policy == SCHED_BATCH) SetPolicy(SCHED_BATCH, priority == Priority::kAsRequests ? 0 : kLowNice);
  // The kernel may give this thread a core between two requests. It would take the core back only at its next tick.
  if (prefers_idle) sched_yield();
}

IdleWork::IdleWork(bool is) : was_(std::exchange(in_idle_work, is)) {
  ChoosePolicy();
}

IdleWork::~IdleWork() {
  in_idle_work = was_;
  ChoosePolicy();
}

}  // namespace terrane::shard
