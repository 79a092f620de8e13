#include "process_usage.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "absl/strings/numbers.h"
#include "common/base/strings.h"

namespace terrane::bench {

ProcessUsage UsageOf(pid_t pid) {
  ProcessUsage usage;
  const std::string directory = StrCat("/proc/", pid, "/");
  std::ifstream stat(directory + "stat");
  std::stringstream text;
  text << stat.rdbuf();
  // The second field is the program's name in parentheses, which may contain any character. The third field follows the
  // last parenthesis.
  const std::string line = text.str();
  const size_t close = line.rfind(')');
  if (close != std::string::npos) {
    std::istringstream fields(line.substr(close + 1));
    std::string skipped;
    fields >> skipped >> usage.parent;
    for (int field = 5; field < 14; ++field) fields >> skipped;
    double user = 0, system = 0, children_user = 0, children_system = 0;
    fields >> user >> system >> children_user >> children_system;
    const auto ticks_per_second = static_cast<double>(sysconf(_SC_CLK_TCK));
    usage.cpu_seconds = (user + system) / ticks_per_second;
    usage.ended_children_cpu_seconds = (children_user + children_system) / ticks_per_second;
  }
  std::ifstream statm(directory + "statm");
  int64_t size = 0, resident = 0;
  statm >> size >> resident;
  usage.resident_mb = static_cast<double>(resident) * static_cast<double>(sysconf(_SC_PAGESIZE)) / 1e6;
  std::ifstream io(directory + "io");
  for (std::string key; io >> key;) {
    int64_t value = 0;
    io >> value;
    if (key == "wchar:") usage.bytes_to_files = value;
  }
  return usage;
}

double PeakMemoryMb(pid_t pid) {
  std::ifstream status(StrCat("/proc/", pid, "/status"));
  double kibibytes = 0;
  for (std::string word; status >> word;) {
    if (word == "VmHWM:") status >> kibibytes;
  }
  return kibibytes * 1024 / 1e6;
}

bool ResetPeakMemory(pid_t pid) {
  std::ofstream file(StrCat("/proc/", pid, "/clear_refs"));
  return (file << "5" << std::flush).good();  // see proc(5)
}

std::vector<pid_t> ChildrenOf(pid_t pid) {
  std::vector<pid_t> children;
  for (const auto& entry : std::filesystem::directory_iterator("/proc")) {
    pid_t child = 0;
    if (absl::SimpleAtoi(entry.path().filename().native(), &child) && UsageOf(child).parent == pid) {
      children.push_back(child);
    }
  }
  return children;
}

double CpuSecondsWithChildren(pid_t pid) {
  double seconds = 0;
  for (const pid_t child : ChildrenOf(pid)) seconds += UsageOf(child).cpu_seconds;
  const ProcessUsage usage = UsageOf(pid);
  return seconds + usage.cpu_seconds + usage.ended_children_cpu_seconds;
}

}  // namespace terrane::bench
