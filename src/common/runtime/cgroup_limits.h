// Finds the limits of a process's cgroup and its parents, in version 1 or 2. Reads files only.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>

namespace terrane {

// Both return the smallest limit, or nullopt if there is none.
//   membership  the text of /proc/PID/cgroup
//   tree        where the kernel shows the cgroups, /sys/fs/cgroup. A container may see only its own part of it

// In bytes. The kernel slows a process down beyond `memory.high`, so that counts too.
std::optional<uint64_t> CgroupMemoryLimit(std::string_view membership, const std::filesystem::path& tree);
// In cores, rounded up.
std::optional<uint64_t> CgroupCoreLimit(std::string_view membership, const std::filesystem::path& tree);

}  // namespace terrane
