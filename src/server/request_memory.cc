#include "server/request_memory.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <sstream>

#include "common/base/strings.h"
#include "common/runtime/machine_memory.h"
#include "document/work_meter.h"

namespace terrane::server {
namespace {

constexpr int64_t kMostBytesOfRequest = int64_t{1} << 30;
constexpr int64_t kLeastBytesOfRequests = int64_t{256} << 20;

class ProcessGauge final : public document::MemoryGauge {
 public:
  explicit ProcessGauge(int64_t ceiling) : ceiling_(ceiling) {}

  Counters OfThisThread() override {
    thread_local const Counters counters{CounterOf("thread.allocatedp"), CounterOf("thread.deallocatedp")};
    return counters;
  }

  bool HasRoomFor(int64_t bytes) override {
    if (ResidentBytes() + bytes <= ceiling_) return true;
    // jemalloc keeps freed pages for some seconds.
    control_(StrCat("arena.", MALLCTL_ARENAS_ALL, ".purge").c_str(), nullptr, nullptr, nullptr, 0);
    return ResidentBytes() + bytes <= ceiling_;
  }

 private:
  // Null: the allocator has none.
  const uint64_t* CounterOf(const char* name) const {
    uint64_t* counter = nullptr;
    size_t size = sizeof(counter);
    return control_ != nullptr && control_(name, static_cast<void*>(&counter), &size, nullptr, 0) == 0 ? counter
                                                                                                       : nullptr;
  }

  // Without the pages of files, which the kernel can take back. 0: not known.
  int64_t ResidentBytes() const {
    std::array<char, 128> text{};
    if (pread(statm_, text.data(), text.size() - 1, 0) <= 0) return 0;
    int64_t mapped = 0, resident = 0, of_files = 0;
    std::istringstream(text.data()) >> mapped >> resident >> of_files;
    return (resident - of_files) * sysconf(_SC_PAGESIZE);
  }

  const int64_t ceiling_;
  decltype(mallctl)* const control_ = reinterpret_cast<decltype(mallctl)*>(dlsym(RTLD_DEFAULT, "mallctl"));
  const int statm_ = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);  // until the process ends
};

}  // namespace

void LimitMemoryOfRequests(uint64_t cache_bytes) {
  const auto memory = static_cast<int64_t>(MemoryForThisProcess().bytes);
  // For what is never refused: small requests, the log and the store.
  const int64_t reserve = (memory - static_cast<int64_t>(cache_bytes)) / 4;
  static auto* const gauge = new ProcessGauge(memory - reserve);
  if (gauge->OfThisThread().allocated == nullptr) return;
  const int64_t of_all = std::max(memory / 4, kLeastBytesOfRequests);
  document::SetWorkLimits(
      {.gauge = gauge, .bytes_of_one = std::min(of_all, kMostBytesOfRequest), .bytes_of_all = of_all});
}

}  // namespace terrane::server
