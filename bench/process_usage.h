// What the kernel says of a process.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace terrane::bench {

struct ProcessUsage {
  pid_t parent = 0;
  double cpu_seconds = 0;                 // user and system, since its start
  double ended_children_cpu_seconds = 0;  // the same of its children that have ended
  double resident_mb = 0;
  // Written to files since its start: wchar of /proc/PID/io. Our programs write to sockets with other calls. write_bytes
  // is no measure: it counts each touched page as a whole, and newer kernels count groups of pages.
  int64_t bytes_to_files = 0;
};

// All zero if there is no such process.
ProcessUsage UsageOf(pid_t pid);

// The most resident memory since the start of the process, or since the last reset. That returns false if it fails.
double PeakMemoryMb(pid_t pid);
bool ResetPeakMemory(pid_t pid);

std::vector<pid_t> ChildrenOf(pid_t pid);

// CPU time of a process and of its children, whether they still run or not. Only grows.
double CpuSecondsWithChildren(pid_t pid);

}  // namespace terrane::bench
