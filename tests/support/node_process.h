// Nodes of `terrane serve` as real processes. They die with the test.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tools/local_cluster/child_process.h"

namespace terrane::testing {

class NodeProcess {
 public:
  // `address`: host:port on which it listens. `arguments`: more of them, for every start.
  NodeProcess(std::filesystem::path directory, std::string address, std::vector<std::string> arguments = {});
  ~NodeProcess() { Kill(); }
  NodeProcess(const NodeProcess&) = delete;
  NodeProcess& operator=(const NodeProcess&) = delete;

  // Returns when the node serves. kUnavailable: it has ended, or does not serve in time; the message has its output.
  // Without `names_address` it has to listen where it did before.
  absl::Status Start(bool names_address = true);
  // Sends SIGTERM and returns when the process has ended. False: it still runs after ten seconds.
  bool Stop();
  void Kill();  // SIGKILL
  bool Runs() const;
  // Of the process that has ended last.
  std::optional<int> exit_code() const { return local_cluster::ExitCodeOf(process_); }
  std::string Output() const;

  const std::filesystem::path& directory() const { return directory_; }
  const std::string& address() const { return address_; }

 private:
  std::filesystem::path OutputFile() const;

  const std::filesystem::path directory_;
  const std::string address_;
  const std::vector<std::string> arguments_;
  local_cluster::ProcessId process_;
};

}  // namespace terrane::testing
