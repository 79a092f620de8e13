#include "support/node_process.h"

#include <signal.h>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "support/await.h"
#include "tools/local_cluster/health.h"

namespace terrane::testing {

using local_cluster::ProcessState;

NodeProcess::NodeProcess(std::filesystem::path directory, std::string address, std::vector<std::string> arguments)
    : directory_(std::move(directory)), address_(std::move(address)), arguments_(std::move(arguments)) {
  std::filesystem::create_directories(directory_);
}

std::filesystem::path NodeProcess::OutputFile() const {
  std::filesystem::path file = directory_;
  return file += ".output";
}

std::string NodeProcess::Output() const {
  return ReadWholeFile(OutputFile()).value_or("");
}

absl::Status NodeProcess::Start(bool names_address) {
  local_cluster::SpawnOptions options;
  options.arguments = {std::string(TERRANE_BINARY_DIR) + "/bin/terrane-node", "--dir=" + directory_.native()};
  if (names_address) options.arguments.push_back("--listen=" + address_);
  options.arguments.insert(options.arguments.end(), arguments_.begin(), arguments_.end());
  options.output = OutputFile();
  options.working_directory = directory_;
  options.tied_to_thread = true;
  TERRANE_ASSIGN_OR_RETURN(process_, local_cluster::Spawn(options));
  const auto ready = [&] {
    if (address_.ends_with(":0")) return std::filesystem::exists(directory_ / "endpoint");
    return local_cluster::CheckHealth(address_, std::chrono::milliseconds(500)).ok();
  };
  const bool serves = Await([&] { return !Runs() || ready(); }, std::chrono::seconds(30));
  if (serves && Runs()) return absl::OkStatus();
  return Unavailable("the node in ", directory_.native(), " does not serve: ", Output());
}

bool NodeProcess::Stop() {
  local_cluster::Signal(process_, SIGTERM);
  return local_cluster::WaitForEnd(process_, std::chrono::seconds(10) * kSlowness);
}

void NodeProcess::Kill() {
  if (process_.pid == 0) return;
  local_cluster::Signal(process_, SIGKILL);
  (void)local_cluster::WaitForEnd(process_, std::chrono::seconds(10));
}

bool NodeProcess::Runs() const {
  return process_.pid != 0 && local_cluster::State(process_) != ProcessState::kStopped;
}

}  // namespace terrane::testing
