#include "common/runtime/machine_cores.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <thread>

#include "absl/strings/numbers.h"
#include "common/runtime/cgroup_limits.h"
#include "common/runtime/process.h"

namespace terrane {
namespace {

int CountCores() {
  constexpr int kMostCores = 1024;
  int given = 0;
  const char* const text = std::getenv("TERRANE_CORES");  // NOLINT(concurrency-mt-unsafe): no program sets variables
  if (text != nullptr && absl::SimpleAtoi(text, &given) && given > 0) return std::min(given, kMostCores);
  cpu_set_t allowed;
  const bool knows_allowed = sched_getaffinity(getpid(), sizeof(allowed), &allowed) == 0;
  const uint64_t cores =
      knows_allowed ? static_cast<unsigned>(CPU_COUNT(&allowed)) : std::thread::hardware_concurrency();
  const auto quota = CgroupCoreLimit(ReadWholeFile("/proc/self/cgroup").value_or(""), "/sys/fs/cgroup");
  return static_cast<int>(std::clamp<uint64_t>(std::min(cores, quota.value_or(cores)), 1, kMostCores));
}

}  // namespace

int CoresForThisProcess() {
  static const int cores = CountCores();
  return cores;
}

int ThreadsForTheDisk() {
  return std::clamp(8 * CoresForThisProcess(), 128, 512);
}

int ThreadsForBackground() {
  return std::max(8, CoresForThisProcess());
}

}  // namespace terrane
