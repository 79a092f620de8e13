// terrane-mongod: a node that tools start, watch and stop as they do mongod.
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <iostream>

#include "absl/strings/numbers.h"
#include "common/runtime/version.h"
#include "proxy/mongo/protocol/versions.h"
#include "server/background.h"
#include "server/mongod/json_log.h"
#include "server/mongod/stand_in.h"
#include "server/proxy_limits.h"
#include "server/request_memory.h"
#include "server/server_main.h"

namespace terrane::server::mongod {
namespace {

// Those of mongod.
constexpr int kExitCannotListen = 48;
constexpr int kExitBadDbpath = 100;

int EndWith(const absl::Status& status, int code_of_error) {
  if (status.ok()) return kExitOk;
  std::cerr << "error: " << MessageOf(status) << std::endl;
  return code_of_error;
}

int Print(const std::string& text) {
  std::cout << text << std::flush;
  return kExitOk;
}

std::string VersionText() {
  return StrCat("db version v", mongo::kMongoVersion, "\nBuild Info: {\n    \"version\": \"", mongo::kMongoVersion,
                "\",\n    \"gitVersion\": \"", GitCommit(), "\",\n    \"terraneVersion\": \"", VersionNumber(),
                "\",\n    \"modules\": []\n}\n");
}

// In place, because a service often may write this file but not its directory.
absl::Status WritePidFile(const std::string& path) {
  if (path.empty()) return absl::OkStatus();
  std::ofstream file(path);
  file << getpid() << std::endl;
  return file ? absl::OkStatus() : absl::ErrnoToStatus(errno, "--pidfilepath " + path);
}

int RunServer(const Options& options, Settings settings) {
  // After StartAgain, the process keeps its id, its port and its log. This variable has "PID PORT".
  constexpr char kFirstStart[] = "MONGOD_OF_TERRANE";
  const char* const first = std::getenv(kFirstStart);
  const std::string own = StrCat(getpid(), " ");
  const bool is_again = first != nullptr && std::string_view(first).starts_with(own) &&
                        absl::SimpleAtoi(first + own.size(), &settings.port);
  const bool forks = options.IsOn("processManagement.fork");

  CommonSettings common;
  common.directory = settings.node.directory;
  common.rotates_log_by_signal = true;
  if (options.Number("systemLog.verbosity") > 0) common.log_level = "debug";
  CompleteProxyOptions(&common, &settings.node.proxy);
  if (const absl::Status status = CheckDbpath(common.directory); !status.ok()) return EndWith(status, kExitBadDbpath);
  const uint64_t cache_bytes = settings.node.shard_server.store_memory.cache_bytes;
  StandIn server(std::move(settings));
  if (const absl::Status status = server.Listen(); !status.ok()) return EndWith(status, kExitCannotListen);
  const absl::Status logs = UseJsonLog({.path = options.Text("systemLog.path", forks ? common.directory + "/log" : ""),
                                        .appends = is_again || options.IsOn("systemLog.logAppend"),
                                        .reopens = options.Text("systemLog.logRotate") == "reopen",
                                        .syslog = options.Text("systemLog.destination") == "syslog"});
  if (!logs.ok()) return EndWith(logs, kExitFailure);
  if (forks && !is_again) {
    Print("about to fork child process, waiting until server is ready for connections.\n");
    ContinueInBackground();
    Print(StrCat("forked process: ", getpid(), "\n"));
  }
  setenv(kFirstStart, StrCat(getpid(), " ", server.port()).c_str(), /*overwrite=*/1);

  LimitMemoryOfRequests(cache_bytes);
  return Serve("terrane-mongod", common, [&]() -> absl::StatusOr<RunningServer> {
    TERRANE_RETURN_IF_ERROR(WritePidFile(options.Text("processManagement.pidFilePath")));
    if (absl::Status status = server.Start(); !status.ok()) {
      server.Stop();
      return status;
    }
    RunningServer running{server.running_node().address(), [&server] { server.Stop(); }};
    if (forks) running.greeting = "child process started successfully, parent exiting\n";
    running.on_serving = [&server] { server.Announce(); };
    running.before_stop.emplace_back([&server](MonotonicTime) { server.running_node().HandOn(); });
    return running;
  });
}

int Run(const std::vector<std::string>& words) {
  const absl::StatusOr<Options> options = Options::Read(words);
  if (!options.ok()) return EndWith(options.status(), kExitUsage);
  if (options->IsOn("help")) return Print(HelpText());
  if (options->IsOn("version")) return Print(VersionText());
  absl::StatusOr<Settings> settings = SettingsOf(*options);
  if (!settings.ok()) return EndWith(settings.status(), kExitUsage);
  if (options->IsOn("outputConfig")) return Print(options->ToYaml());
  if (options->IsOn("shutdown")) return EndWith(StopServerOf(settings->node.directory), kExitFailure);
  return RunServer(*options, *std::move(settings));
}

}  // namespace
}  // namespace terrane::server::mongod

int main(int argc, char** argv) {
  return terrane::server::mongod::Run(std::vector<std::string>(argv + 1, argv + argc));
}
