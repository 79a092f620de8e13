// How much memory the store of a replica gets: a cache for blocks of data files, and buffers for what is not in data
// files yet. The sizes follow the memory and the cores.
//
// The rest is for the kernel's cache of files, which holds the same data compressed, for the Raft log, and for requests.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/runtime/machine_memory.h"

namespace terrane {

struct StoreMemory {
  uint64_t cache_bytes = uint64_t{64} << 20;
  uint64_t write_buffer_bytes = uint64_t{32} << 20;  // of one buffer; about three are in use
  // The memory of which the cache is a share. 0 bytes: it has a fixed size.
  MachineMemory share_of;
};

// The default of a process that has the machine, or its cgroup, for itself.
StoreMemory UsualStoreMemory(const MachineMemory& memory);

// Reads the setting `cache`: a size such as "2GiB", or a percentage of `memory` such as "25%". kInvalidArgument: it is
// neither, or so much that the process could not live with it.
absl::StatusOr<StoreMemory> ParseStoreMemory(std::string_view setting, const MachineMemory& memory);

// The value of `cache` with which `processes` share what one would have.
std::string ShareOfStoreMemory(const MachineMemory& memory, size_t processes);

}  // namespace terrane
