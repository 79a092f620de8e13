#include "redis_reshard.h"

#include <csignal>
#include <thread>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "common/process.h"
#include "common/status.h"
#include "local_cluster/child_process.h"
#include "local_cluster/free_ports.h"

namespace terrane::bench {
namespace {

constexpr int64_t kValueBytes = 512;

// Returns what redis-cli has printed.
absl::StatusOr<std::string> RedisCli(const std::filesystem::path& directory, std::vector<std::string> words) {
  const std::filesystem::path output = directory / "redis-cli.out";
  std::filesystem::remove(output);
  words.insert(words.begin(), "/usr/bin/redis-cli");
  TERRANE_ASSIGN_OR_RETURN(
      const auto cli,
      local_cluster::Spawn(
          {.arguments = words, .output = output, .working_directory = directory, .tied_to_thread = true}));
  if (!local_cluster::WaitForEnd(cli, std::chrono::hours(1))) return Unavailable("redis-cli does not end");
  TERRANE_ASSIGN_OR_RETURN(std::string text, ReadWholeFile(output));
  absl::StripAsciiWhitespace(&text);
  return text;
}

absl::Status AwaitAnswer(const std::filesystem::path& directory, const std::vector<std::string>& words,
                         std::string_view wanted) {
  std::string answer;
  for (int tries = 0; tries < 600; ++tries) {
    TERRANE_ASSIGN_OR_RETURN(answer, RedisCli(directory, words));
    if (answer.find(wanted) != std::string::npos) return absl::OkStatus();
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return Unavailable("Redis answers \"", answer, "\" instead of \"", wanted, "\"");
}

}  // namespace

absl::StatusOr<double> RedisReshard(const std::filesystem::path& directory, int64_t keys) {
  Random random(Random::SystemSeed());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<uint16_t> ports, local_cluster::ChooseFreePorts(4, random));
  std::vector<local_cluster::ProcessId> servers;
  const absl::Cleanup stop = [&] {
    for (const local_cluster::ProcessId& server : servers) {
      local_cluster::Signal(server, SIGKILL);
      local_cluster::WaitForEnd(server, std::chrono::seconds(30));
    }
  };
  for (size_t i = 0; i < 2; ++i) {
    const std::filesystem::path own = directory / StrCat("redis-", i);
    std::filesystem::create_directories(own);
    TERRANE_ASSIGN_OR_RETURN(
        servers.emplace_back(),
        local_cluster::Spawn(
            {.arguments = {"/usr/bin/redis-server", "--bind", "127.0.0.1", "--port", StrCat(ports[i]), "--cluster-port",
                           StrCat(ports[i + 2]), "--cluster-enabled", "yes", "--enable-debug-command", "local"},
             .output = own / "log",
             .working_directory = own,
             .tied_to_thread = true}));
    TERRANE_RETURN_IF_ERROR(
        AwaitAnswer(directory, {"-p", StrCat(ports[i]), "config", "get", "dir"}, own.filename().native()));
  }
  const std::string from = StrCat(ports[0]);
  const std::string to = StrCat(ports[1]);
  TERRANE_RETURN_IF_ERROR(AwaitAnswer(directory, {"-p", from, "cluster", "addslotsrange", "0", "16383"}, "OK"));
  TERRANE_RETURN_IF_ERROR(
      AwaitAnswer(directory, {"-p", from, "cluster", "meet", "127.0.0.1", to, StrCat(ports[3])}, "OK"));
  for (const std::string& port : {from, to})
    TERRANE_RETURN_IF_ERROR(AwaitAnswer(directory, {"-p", port, "cluster", "info"}, "cluster_state:ok"));
  TERRANE_RETURN_IF_ERROR(
      AwaitAnswer(directory, {"-p", from, "debug", "populate", StrCat(keys), "key", StrCat(kValueBytes)}, "OK"));
  TERRANE_ASSIGN_OR_RETURN(const std::string from_id, RedisCli(directory, {"-p", from, "cluster", "myid"}));
  TERRANE_ASSIGN_OR_RETURN(const std::string to_id, RedisCli(directory, {"-p", to, "cluster", "myid"}));

  const auto began = std::chrono::steady_clock::now();
  TERRANE_RETURN_IF_ERROR(RedisCli(directory, {"--cluster", "reshard", "127.0.0.1:" + from, "--cluster-from", from_id,
                                               "--cluster-to", to_id, "--cluster-slots", "16384", "--cluster-yes"})
                              .status());
  const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
  TERRANE_ASSIGN_OR_RETURN(const std::string moved, RedisCli(directory, {"-p", to, "dbsize"}));
  if (moved != StrCat(keys)) return Unavailable("Redis has moved ", moved, " of ", keys, " keys");
  return static_cast<double>(keys * kValueBytes) / 1e6 / seconds;
}

}  // namespace terrane::bench
