// How much memory this process may use: that of the machine, or less if its cgroup has a limit.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>

namespace terrane {

struct MachineMemory {
  uint64_t bytes = 0;
  bool of_cgroup = false;  // it is the limit of a cgroup
};

// The smaller of both. nullopt: no cgroup has a limit.
MachineMemory SmallerMemory(uint64_t machine, std::optional<uint64_t> cgroup);

MachineMemory MemoryForThisProcess();

// The default of a budget: `usual` with 8 GiB of memory or more, and in proportion below that, down to `least`.
int64_t ScaledBudget(int64_t usual, int64_t least, const MachineMemory& memory = MemoryForThisProcess());
// Enough for the largest message.
inline constexpr int64_t kLeastMessageBudget = int64_t{64} << 20;

}  // namespace terrane
