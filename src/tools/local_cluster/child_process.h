// Starts, watches and ends processes. Thread-safe. The comments say which calls block.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace terrane::local_cluster {

// Identifies one process. A later process with the same pid has another start time.
struct ProcessId {
  pid_t pid = 0;         // 0: none
  uint64_t started = 0;  // field 22 of /proc/PID/stat
  friend bool operator==(const ProcessId&, const ProcessId&) = default;
};

enum class ProcessState { kRunning, kPaused, kStopped };
// "running", "paused", "stopped".
std::string_view ProcessStateName(ProcessState state);

struct SpawnOptions {
  std::vector<std::string> arguments;       // the first is the program's path
  std::filesystem::path output;             // standard output and standard error are appended to this file
  std::filesystem::path working_directory;  // must exist
  // The child is killed (SIGKILL) when the thread that calls Spawn ends, for whatever reason. Otherwise the child
  // outlives the caller and its terminal: it has its own process group in the caller's session.
  bool tied_to_thread = false;
  // Environment variables that the child does not inherit.
  std::vector<std::string> without_variables;
  // File of a network namespace to run in (setns(2)); needs root. Empty: the caller's namespace.
  std::filesystem::path network_namespace;
};

// Starts the program and returns when it runs. It may still end at once, which State shows. kNotFound: there is no such
// program or namespace. Other errors: it cannot be run.
absl::StatusOr<ProcessId> Spawn(const SpawnOptions& options);

// An ended process counts as stopped even if its parent has not waited for it. If it is our child, this call waits for
// it.
ProcessState State(const ProcessId& process);

// The exit code, or 128 + signal. Only for children of this process whose end State or WaitForEnd has seen.
std::optional<int> ExitCodeOf(const ProcessId& process);

// Does nothing if the process has ended.
void Signal(const ProcessId& process, int signal);

// Blocks until the process has ended. False: it still runs after `limit`.
bool WaitForEnd(const ProcessId& process, std::chrono::milliseconds limit);

}  // namespace terrane::local_cluster
