#include "common/runtime/cgroup_limits.h"

#include <algorithm>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "common/base/strings.h"

namespace terrane {
namespace {

using CgroupLimit = std::optional<uint64_t>;
using CgroupReader = std::function<CgroupLimit(const std::filesystem::path& folder, bool is_version_2)>;

CgroupLimit Smaller(CgroupLimit a, CgroupLimit b) {
  return a && b ? std::min(a, b) : std::max(a, b);
}

// "No limit" is written as "max", as -1, or as the greatest multiple of the page size.
CgroupLimit NextLimit(std::istream& file) {
  constexpr int64_t kNoLimit = int64_t{1} << 62;
  int64_t number = 0;
  if (!(file >> number) || number < 0 || number >= kNoLimit) return std::nullopt;
  return static_cast<uint64_t>(number);
}

CgroupLimit LimitIn(const std::filesystem::path& path) {
  std::ifstream file(path);
  return NextLimit(file);
}

// From `group` up to the root of the tree. Folders that this process cannot see have no limit.
CgroupLimit SmallestAbove(const std::filesystem::path& tree, std::string_view group, bool is_version_2,
                          const CgroupReader& read) {
  // A group outside of what a container sees begins with "/..".
  std::filesystem::path path;
  if (group.find("..") == std::string_view::npos) path = std::filesystem::path(group).relative_path();
  CgroupLimit smallest = read(tree / path, is_version_2);
  while (!path.empty()) {
    path = path.parent_path();
    smallest = Smaller(smallest, read(tree / path, is_version_2));
  }
  return smallest;
}

CgroupLimit SmallestLimit(std::string_view membership, const std::filesystem::path& tree, const std::string& controller,
                          const CgroupReader& read) {
  CgroupLimit smallest;
  // Each line is "number:controllers:group". Version 2 has number 0 and names no controllers.
  for (const absl::string_view line : absl::StrSplit(ToAbsl(membership), '\n')) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3) continue;
    const std::vector<std::string> controllers = absl::StrSplit(parts[1], ',');
    if (parts[1].empty()) {
      smallest = Smaller(smallest, SmallestAbove(tree, parts[2], true, read));
    } else if (std::ranges::count(controllers, controller) > 0) {
      smallest = Smaller(smallest, SmallestAbove(tree / controller, parts[2], false, read));
    }
  }
  return smallest;
}

}  // namespace

std::optional<uint64_t> CgroupMemoryLimit(std::string_view membership, const std::filesystem::path& tree) {
  return SmallestLimit(membership, tree, "memory", [](const std::filesystem::path& folder, bool is_version_2) {
    return is_version_2 ? Smaller(LimitIn(folder / "memory.max"), LimitIn(folder / "memory.high"))
                        : LimitIn(folder / "memory.limit_in_bytes");
  });
}

std::optional<uint64_t> CgroupCoreLimit(std::string_view membership, const std::filesystem::path& tree) {
  return SmallestLimit(membership, tree, "cpu", [](const std::filesystem::path& folder, bool is_version_2) {
    std::ifstream file(folder / (is_version_2 ? "cpu.max" : "cpu.cfs_quota_us"));
    const CgroupLimit quota = NextLimit(file);
    const CgroupLimit period = is_version_2 ? NextLimit(file) : LimitIn(folder / "cpu.cfs_period_us");
    return quota && period && *period > 0 ? CgroupLimit((*quota + *period - 1) / *period) : std::nullopt;
  });
}

}  // namespace terrane
