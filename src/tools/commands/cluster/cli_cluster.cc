// terrane cluster ...: a local cluster of real processes.
#include <algorithm>
#include <set>

#include "absl/strings/str_format.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {
using local_cluster::ClusterNetwork;
using local_cluster::LocalClusterOptions;
using local_cluster::ProcessStateName;
using local_cluster::RoleName;

struct StartOptions {
  Wait wait;
  // Numbers: 0 if they were not given.
  LocalClusterOptions cluster = {.directory = {}, .shards = 0, .replicas = 0, .metadata = 0, .proxies = 0};
};
struct ProcessOptions {
  std::string name;
};

std::string ProcessJson(const ProcessInfo& info) {
  JsonObject object;
  object.Add("name", info.process.name).Add("role", RoleName(info.process.role));
  object.Add("endpoint", info.process.endpoint).Add("state", ProcessStateName(info.state));
  object.Add("pid", static_cast<int64_t>(info.state == ProcessState::kStopped ? 0 : info.process.process.pid));
  if (info.process.role == Role::kShard) object.Add("shard", info.process.shard);
  if (!info.process.mongo_endpoint.empty()) object.Add("mongo_endpoint", info.process.mongo_endpoint);
  if (!info.process.http_endpoint.empty()) object.Add("http_endpoint", info.process.http_endpoint);
  object.Add("directory", info.directory.native());
  return object.Finish();
}

void PrintJson(const Cli& cli, const LocalCluster& cluster, double seconds) {
  std::vector<std::string> processes, proxies;
  for (const ProcessInfo& info : cluster.Processes()) processes.push_back(ProcessJson(info));
  for (const std::string& proxy : cluster.ProxyEndpoints()) proxies.push_back(JsonString(proxy));
  JsonObject object;
  object.Add("directory", cluster.directory().native());
  if (const std::optional<ClusterNetwork> network = cluster.Network()) {
    object.Add("network", network->subnet).Add("namespaces", network->Namespaces().NamespaceOf("*"));
  }
  if (const std::string uri = cluster.MongoUri(); !uri.empty()) object.Add("mongo_uri", uri);
  if (seconds >= 0) object.Add("seconds", seconds);
  object.AddRaw("proxies", JsonArray(proxies)).AddRaw("processes", JsonArray(processes));
  cli.Line(object.Finish());
}

int CountProcesses(const LocalCluster& cluster, Role role) {
  int n = 0;
  for (const ProcessInfo& info : cluster.Processes()) n += info.process.role == role;
  return n;
}

std::set<std::string> Shards(const LocalCluster& cluster) {
  std::set<std::string> shards;
  for (const ProcessInfo& info : cluster.Processes()) {
    if (info.process.role == Role::kShard) shards.insert(info.process.shard);
  }
  return shards;
}

// Lists the options that have no effect, because the cluster exists already and differs from them.
std::string Ignored(const LocalClusterOptions& options, const LocalCluster& cluster) {
  std::string ignored;
  const auto add = [&](std::string_view flag, int asked, int there) {
    if (asked != 0 && asked != there) {
      StrAppend(&ignored, ignored.empty() ? "" : ", ", flag, " ", asked, " (there are ", there, ")");
    }
  };
  const int shards = static_cast<int>(Shards(cluster).size());
  add("--shards", options.shards, shards);
  add("--replicas", options.replicas, CountProcesses(cluster, Role::kShard) / std::max(1, shards));
  add("--metadata", options.metadata, CountProcesses(cluster, Role::kMetadata));
  add("--proxies", options.proxies, CountProcesses(cluster, Role::kProxy));
  if (options.netns && !cluster.Network()) StrAppend(&ignored, ignored.empty() ? "" : ", ", "--netns");
  return ignored;
}

void PrintUris(const Cli& cli, const LocalCluster& cluster) {
  if (const std::string uri = cluster.MongoUri(); !uri.empty()) cli.Line("  mongo   " + uri);
  for (const ProcessInfo& info : cluster.Processes()) {
    if (info.process.role == Role::kProxy && !info.process.http_endpoint.empty())
      cli.Line(StrCat("  console ", cluster.Tls().empty() ? "http://" : "https://", info.process.http_endpoint, "/"));
  }
}

void NoteProxiesWithoutMongo(const Cli& cli, const LocalCluster& cluster) {
  for (const ProcessInfo& info : cluster.Processes()) {
    if (info.process.role != Role::kProxy || !info.process.mongo_endpoint.empty()) continue;
    cli.Line(StrCat("  note    ", info.process.name, " already runs without a MongoDB port. Stop it and repeat this",
                    " command: terrane cluster stop ", info.process.name, " --dir ", cli.directory));
  }
}

absl::StatusOr<int> RunStart(Cli& cli, const StartOptions& options) {
  if (cli.directory.empty())
    return InvalidArgument(
        "--dir is missing: the directory of the cluster, for example terrane cluster start --dir /tmp/terrane");
  LocalClusterOptions cluster_options = options.cluster;
  cluster_options.directory = cli.directory;
  cluster_options.balancer = true;
  const LocalClusterOptions defaults;
  if (cluster_options.shards == 0) cluster_options.shards = defaults.shards;
  if (cluster_options.replicas == 0) cluster_options.replicas = defaults.replicas;
  if (cluster_options.metadata == 0) cluster_options.metadata = defaults.metadata;
  if (cluster_options.proxies == 0) cluster_options.proxies = defaults.proxies;
  if (options.wait.limit) cluster_options.ready_timeout = *options.wait.limit;
  cluster_options.tls = cli.Tls();
  // If the environment has only a CA, that is for connecting to another cluster.
  if (cli.tls.empty() && cluster_options.tls.certificate.empty()) cluster_options.tls = {};
  const InterruptWatch watch;
  cluster_options.interrupted = [] { return Interrupted() != 0; };
  const auto start = std::chrono::steady_clock::now();
  absl::StatusOr<std::unique_ptr<LocalCluster>> started = LocalCluster::Start(std::move(cluster_options));
  if (absl::IsCancelled(started.status())) {
    return absl::CancelledError(StrCat(
        "interrupted; what was started is stopped. Start it again: terrane cluster start", " --dir ", cli.directory));
  }
  if (absl::IsDeadlineExceeded(started.status())) {
    return absl::DeadlineExceededError(
        StrCat(MessageOf(started.status()), ". What was started is stopped; --wait 5m gives it more time"));
  }
  TERRANE_RETURN_IF_ERROR(started.status());
  const std::unique_ptr<LocalCluster>& cluster = *started;
  const std::string ignored = Ignored(options.cluster, *cluster);
  const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  if (cli.json) {
    PrintJson(cli, *cluster, seconds);
    return kExitOk;
  }
  const std::string dir = cli.directory;
  cli.Line(StrCat("cluster ", dir, " is up in ", absl::StrFormat("%.1f", seconds),
                  " s: ", Plural(CountProcesses(*cluster, Role::kMetadata), "metadata node"), ", ",
                  Plural(static_cast<int64_t>(Shards(*cluster).size()), "shard"),
                  CountProcesses(*cluster, Role::kShard) == static_cast<int>(Shards(*cluster).size())
                      ? ""
                      : StrCat(" with ", CountProcesses(*cluster, Role::kShard), " replicas in all"),
                  ", ",
                  CountProcesses(*cluster, Role::kProxy) == 1
                      ? "1 proxy"
                      : StrCat(CountProcesses(*cluster, Role::kProxy), " proxies")));
  for (const std::string& proxy : cluster->ProxyEndpoints()) {
    cli.Line(absl::StrFormat("  proxy   %-22s try: terrane status --dir %s", proxy, dir));
  }
  PrintUris(cli, *cluster);
  if (const std::optional<ClusterNetwork> network = cluster->Network()) {
    cli.Line(
        absl::StrFormat("  network %-22s pull a cable: terrane cluster unplug NAME --dir %s", network->subnet, dir));
    cli.Line(absl::StrFormat("          %-22s look around: ip netns exec %s ss -tn", "",
                             network->Namespaces().NamespaceOf("m1")));
  }
  cli.Line(absl::StrFormat("  logs    %-22s stop: terrane cluster stop --dir %s", dir + "/*/log", dir));
  if (!ignored.empty()) cli.Line("  note    the cluster exists already, so this has no effect: " + ignored);
  if (options.cluster.mongo) NoteProxiesWithoutMongo(cli, *cluster);
  return kExitOk;
}

absl::StatusOr<int> RunStop(Cli& cli, const ProcessOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  TERRANE_ASSIGN_OR_RETURN(const int killed,
                           options.name.empty() ? cluster->Stop() : cluster->StopProcess(options.name));
  if (cli.json) {
    cli.Line(JsonObject().Add("stopped", true).Add("killed", killed).Finish());
  } else {
    cli.Line(StrCat(options.name.empty() ? "cluster " + cli.directory : options.name, " is stopped",
                    killed == 0 ? "" : StrCat("; killed because they did not end: ", killed)));
  }
  return kExitOk;
}

absl::StatusOr<int> RunClusterStatus(Cli& cli, const ProcessOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  if (cli.json) {
    PrintJson(cli, *cluster, -1);
    return kExitOk;
  }
  for (const ProcessInfo& info : cluster->Processes()) {
    const bool stopped = info.state == ProcessState::kStopped;
    cli.Line(absl::StrFormat("  %-6s %-9s %-22s %-8s %s", info.process.name, RoleName(info.process.role).data(),
                             info.process.endpoint, ProcessStateName(info.state).data(),
                             stopped ? "" : StrCat("pid ", info.process.process.pid)));
  }
  PrintUris(cli, *cluster);
  return kExitOk;
}

// kill, pause, resume, restart: one process, by name.
template <absl::Status (LocalCluster::*kOperation)(std::string_view)>
absl::StatusOr<int> RunOperation(Cli& cli, const ProcessOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  TERRANE_RETURN_IF_ERROR(((*cluster).*kOperation)(options.name));
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, cluster->Process(options.name));
  cli.Line(cli.json ? ProcessJson(info) : StrCat(options.name, " is ", ProcessStateName(info.state)));
  return kExitOk;
}

template <bool kPlugged>
absl::StatusOr<int> RunCable(Cli& cli, const ProcessOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  TERRANE_RETURN_IF_ERROR(kPlugged ? cluster->Plug(options.name) : cluster->Unplug(options.name));
  cli.Line(cli.json ? JsonObject().Add("name", options.name).Add("plugged", kPlugged).Finish()
                    : StrCat(options.name, kPlugged ? " is plugged in" : " is unplugged"));
  return kExitOk;
}

absl::StatusOr<int> RunRestart(Cli& cli, const ProcessOptions& options) {
  if (!options.name.empty()) return RunOperation<&LocalCluster::Restart>(cli, options);
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  TERRANE_RETURN_IF_ERROR(cluster->Stop().status());
  return RunStart(cli, StartOptions());
}

// A command for one process, or for all of them if none is named.
Command& AddForProcess(Command& group, Cli& cli, const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const ProcessOptions&), bool required = true) {
  auto options = std::make_shared<ProcessOptions>();
  Command& command = AddCommand(group, cli, name, help, options, run);
  command.Example(StrCat("terrane cluster ", name, " s1-a --dir /tmp/terrane"));
  Argument& process = command.Add("process", &options->name, "Name of a process as in terrane cluster status: s1-a");
  if (required) process.Required();
  return command;
}

}  // namespace

void AddClusterCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("cluster", "A local cluster for development: start, stop, status, kill, ...");
  auto start = std::make_shared<StartOptions>();
  Command& command =
      AddCommand(group, cli, "start", "Start the cluster in --dir, and create it if there is none", start, RunStart);
  command.Example("terrane cluster start --dir /tmp/terrane --shards 3");
  command.Add("--shards", &start->cluster.shards, 1, "For a new cluster: how many shards (default 2)");
  command.Add("--replicas", &start->cluster.replicas, 1,
              "For a new cluster: replicas of each shard, 1, 3 or 5 (default 1)");
  command.Add("--metadata", &start->cluster.metadata, 1,
              "For a new cluster: nodes of the metadata service, 1, 3 or 5 (default 1)");
  command.Add("--proxies", &start->cluster.proxies, 1, "For a new cluster: how many proxies (default 1)");
  command.Add("--netns", &start->cluster.netns,
              "For a new cluster: a network namespace for each process, to test failures; needs root and iproute2");
  command.Add("--mongo", &start->cluster.mongo, "Give each proxy a port for MongoDB drivers; restarts keep it");
  command.Add("--http", &start->cluster.http,
              "Give each process a port for /metrics, and proxies the web console; restarts keep it");
  command.Add("--log-level", &start->cluster.log_level, "Log level of all processes (default info)").Type("LEVEL");
  command.Add("--wait", &start->wait, "How long the cluster may take until it serves (default 30s)");

  AddForProcess(group, cli, "stop", "Stop all processes, or one", RunStop, /*required=*/false);
  AddForProcess(group, cli, "restart", "Stop and start all processes, or one; also starts a process that was killed",
                RunRestart, /*required=*/false);
  AddCommand(group, cli, "status", "List the processes with their endpoints", std::make_shared<ProcessOptions>(),
             RunClusterStatus)
      .Example("terrane cluster status --dir /tmp/terrane");
  AddForProcess(group, cli, "kill", "Kill a process as a crash would (SIGKILL)", RunOperation<&LocalCluster::Kill>);
  AddForProcess(group, cli, "pause", "Stop a process for a while (SIGSTOP)", RunOperation<&LocalCluster::Pause>);
  AddForProcess(group, cli, "resume", "Let a paused process continue", RunOperation<&LocalCluster::Resume>);
  AddForProcess(group, cli, "unplug",
                "Disconnect a process from the network; needs a cluster that was created with --netns",
                RunCable<false>);
  AddForProcess(group, cli, "plug", "Connect an unplugged process again", RunCable<true>);
}

}  // namespace terrane::tools
