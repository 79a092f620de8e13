#include "serve_process.h"

#include <chrono>
#include <csignal>
#include <thread>
#include <vector>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "process_usage.h"
#include "tools/local_cluster/free_ports.h"
#include "tools/local_cluster/health.h"

namespace terrane::bench {
namespace {

using local_cluster::ProcessState;

constexpr std::chrono::seconds kStarts(10);
constexpr std::chrono::minutes kImports(10);
constexpr std::chrono::milliseconds kBetweenLooks(20);

}  // namespace

absl::StatusOr<std::unique_ptr<ServeProcess>> ServeProcess::Start(const BenchOptions& options,
                                                                  const std::string& name) {
  Random random(Random::SystemSeed());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<uint16_t> ports, local_cluster::ChooseFreePorts(2, random));
  const std::string address = StrCat("127.0.0.1:", ports.front());
  const std::string mongo_address = StrCat("127.0.0.1:", ports.back());
  const std::filesystem::path directory = options.directory / name;
  std::filesystem::create_directories(directory);
  local_cluster::SpawnOptions node;
  node.arguments = {
      options.programs / "terrane-node", "--dir", directory, "--listen", address, "--mongo-listen", mongo_address};
  node.output = options.directory / (name + ".output");
  node.working_directory = directory;
  node.tied_to_thread = true;
  TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessId process, local_cluster::Spawn(node));
  std::unique_ptr<ServeProcess> started(new ServeProcess(address, mongo_address, process));
  const auto limit = std::chrono::steady_clock::now() + kStarts;
  while (!local_cluster::CheckHealth(address, kStarts).ok()) {
    if (std::chrono::steady_clock::now() > limit || local_cluster::State(process) == ProcessState::kStopped) {
      return Unavailable("terrane serve does not start: ", node.output.native());
    }
    std::this_thread::sleep_for(kBetweenLooks);
  }
  return started;
}

ServeProcess::~ServeProcess() {
  local_cluster::Signal(process_, SIGTERM);
  (void)local_cluster::WaitForEnd(process_, std::chrono::seconds(10));
}

double ServeProcess::CpuSeconds() const {
  return UsageOf(process_.pid).cpu_seconds;
}

absl::Status RunImport(const BenchOptions& options, const std::string& proxy, const std::filesystem::path& file,
                       const std::string& collection) {
  local_cluster::SpawnOptions import;
  import.arguments = {options.programs / "terrane", "--proxy", proxy, "import", collection, file, "--create"};
  import.output = options.directory / "import.output";
  import.working_directory = options.directory;
  import.tied_to_thread = true;
  TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessId process, local_cluster::Spawn(import));
  if (!local_cluster::WaitForEnd(process, kImports)) return Unavailable("terrane import does not end");
  if (local_cluster::ExitCodeOf(process) == 0) return absl::OkStatus();
  return Unavailable("terrane import failed: ", ReadWholeFile(import.output).value_or(""));
}

}  // namespace terrane::bench
