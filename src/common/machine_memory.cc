#include "common/machine_memory.h"

#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/process.h"
#include "common/strings.h"

namespace terrane {
namespace {

namespace fs = std::filesystem;

// Version 1 writes "no limit" as the greatest multiple of the page size.
constexpr uint64_t kNoLimit = uint64_t{1} << 62;

std::optional<uint64_t> LimitIn(const fs::path& file) {
  const absl::StatusOr<std::string> text = ReadWholeFile(file);
  uint64_t bytes = 0;
  if (!text.ok() || !absl::SimpleAtoi(*text, &bytes) || bytes >= kNoLimit) return std::nullopt;  // "max" in version 2
  return bytes;
}

// The smallest limit from `group` up to the root of the tree. Folders that this process cannot see have none.
std::optional<uint64_t> SmallestLimit(const fs::path& tree, std::string_view group, const std::string& file) {
  // A group outside of what a container sees begins with "/..".
  fs::path path = group.find("..") == std::string_view::npos ? fs::path(group).relative_path() : fs::path();
  std::optional<uint64_t> smallest;
  while (true) {
    const std::optional<uint64_t> limit = LimitIn(tree / path / file);
    if (limit) smallest = std::min(*limit, smallest.value_or(*limit));
    if (path.empty()) return smallest;
    path = path.parent_path();
  }
}

}  // namespace

MachineMemory SmallerMemory(uint64_t machine, std::optional<uint64_t> cgroup) {
  if (cgroup && *cgroup < machine) return {*cgroup, true};
  return {machine, false};
}

std::optional<uint64_t> CgroupMemoryLimit(std::string_view membership, const fs::path& tree) {
  std::optional<uint64_t> smallest;
  const auto add = [&](std::optional<uint64_t> limit) {
    if (limit) smallest = std::min(*limit, smallest.value_or(*limit));
  };
  // Each line is "number:controllers:group". Version 2 has number 0 and names no controllers.
  for (const absl::string_view line : absl::StrSplit(ToAbsl(membership), '\n')) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3) continue;
    const std::vector<std::string> controllers = absl::StrSplit(parts[1], ',');
    if (parts[1].empty()) {
      add(SmallestLimit(tree, parts[2], "memory.max"));
    } else if (std::find(controllers.begin(), controllers.end(), "memory") != controllers.end()) {
      add(SmallestLimit(tree / "memory", parts[2], "memory.limit_in_bytes"));
    }
  }
  return smallest;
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
