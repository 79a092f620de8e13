#include "server/process_metrics.h"

#include <sys/resource.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "common/base/clock.h"
#include "common/runtime/version.h"

namespace terrane::server {
namespace {

const std::chrono::milliseconds kProcessStart = Clock::System()->Wall();

double SecondsOf(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

}  // namespace

void WriteProcessMetrics(std::string_view program, metrics::Page* page) {
  const std::string version(VersionNumber());
  page->Gauge("terrane_build_info", "Always 1; the labels name the program.",
              {{"program", program}, {"version", version}}, 1);
  page->Gauge("process_start_time_seconds", "When the process has started, in seconds since 1970.", {},
              std::chrono::duration<double>(kProcessStart).count());
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  page->Counter("process_cpu_seconds_total", "CPU time of the process.", {},
                SecondsOf(usage.ru_utime) + SecondsOf(usage.ru_stime));
  int64_t mapped = 0;
  int64_t resident = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident;
  page->Gauge("process_resident_memory_bytes", "Memory that the process uses.", {}, resident * sysconf(_SC_PAGESIZE));
  std::error_code error;
  int64_t files = 0;
  for (std::filesystem::directory_iterator it("/proc/self/fd", error), end; !error && it != end; it.increment(error))
    ++files;
  page->Gauge("process_open_fds", "Open files and sockets.", {}, files);
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  page->Gauge("process_max_fds", "Limit of open files and sockets.", {}, limit.rlim_cur);
}

}  // namespace terrane::server
