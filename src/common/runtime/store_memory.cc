#include "common/runtime/store_memory.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/machine_cores.h"

namespace terrane {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

// What a process needs besides the store.
constexpr uint64_t kRest = 384 * kMiB;
constexpr uint64_t kSmallestUsualCache = 32 * kMiB;
// A greater cache leaves too little for the buffers and the rest.
constexpr double kGreatestPercent = 80;

double PercentOf(uint64_t bytes, const MachineMemory& memory) {
  return 100 * static_cast<double>(bytes) / static_cast<double>(memory.bytes);
}

StoreMemory WithCache(uint64_t cache, const MachineMemory& share_of) {
  const uint64_t small = std::clamp(cache / 2, 4 * kMiB, 32 * kMiB);
  // More cores fill a buffer faster. But a start applies about one buffer of the log again.
  const uint64_t large = std::clamp(16 * kMiB * static_cast<uint64_t>(CoresForThisProcess()), 64 * kMiB, 256 * kMiB);
  return {cache, std::clamp(cache / 16, small, large), share_of};
}

}  // namespace

StoreMemory UsualStoreMemory(const MachineMemory& memory) {
  const uint64_t left = memory.bytes - std::min(memory.bytes, kRest);
  return WithCache(std::max(left / 3, kSmallestUsualCache), memory);
}

absl::StatusOr<StoreMemory> ParseStoreMemory(std::string_view setting, const MachineMemory& memory) {
  const auto too_much = [&] {
    return InvalidArgument("\"", setting, "\" is more than ", kGreatestPercent, "% of the ",
                           FormatBytes(static_cast<int64_t>(memory.bytes)), " of memory that ",
                           memory.of_cgroup ? "the cgroup of this process" : "this machine", " has");
  };
  if (setting.ends_with('%')) {
    double percent = 0;
    if (absl::SimpleAtod(ToAbsl(setting.substr(0, setting.size() - 1)), &percent) && percent > 0) {
      if (percent > kGreatestPercent) return too_much();
      return WithCache(static_cast<uint64_t>(percent / 100 * static_cast<double>(memory.bytes)), memory);
    }
  } else if (const absl::StatusOr<int64_t> bytes = ParseBytes(setting); bytes.ok()) {
    if (PercentOf(static_cast<uint64_t>(*bytes), memory) > kGreatestPercent) return too_much();
    return WithCache(static_cast<uint64_t>(*bytes), {});
  }
  return InvalidArgument("\"", setting, "\" is neither a size (write 512MiB or 2GiB) nor a percentage of the memory ",
                         "(write 25%)");
}

std::string ShareOfStoreMemory(const MachineMemory& memory, size_t processes) {
  const uint64_t share = UsualStoreMemory(memory).cache_bytes / std::max<size_t>(processes, 1);
  return absl::StrFormat("%.4f%%", PercentOf(share, memory));
}

}  // namespace terrane
