#include "common/runtime/machine_memory.h"

#include <unistd.h>

#include <algorithm>

#include "common/runtime/cgroup_limits.h"
#include "common/runtime/process.h"

namespace terrane {

MachineMemory SmallerMemory(uint64_t machine, std::optional<uint64_t> cgroup) {
  if (cgroup && *cgroup < machine) return {*cgroup, true};
  return {machine, false};
}

MachineMemory MemoryForThisProcess() {
  const auto machine = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return SmallerMemory(machine, CgroupMemoryLimit(ReadWholeFile("/proc/self/cgroup").value_or(""), "/sys/fs/cgroup"));
}

int64_t ScaledBudget(int64_t usual, int64_t least, const MachineMemory& memory) {
  constexpr uint64_t kUsualMebibytes = 8192;
  const auto mebibytes = static_cast<int64_t>(std::min(memory.bytes >> 20, kUsualMebibytes));
  return std::max(usual * mebibytes / static_cast<int64_t>(kUsualMebibytes), std::min(least, usual));
}

}  // namespace terrane
