#include "tools/local_cluster/local_cluster.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <future>
#include <thread>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/client.h"
#include "common/base/directories.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/blank_service.h"
#include "common/runtime/executor.h"
#include "common/runtime/process.h"
#include "common/runtime/store_memory.h"
#include "net/rpc/diagnosis.h"
#include "net/rpc/status.h"
#include "tools/local_cluster/directory_lock.h"
#include "tools/local_cluster/free_ports.h"
#include "tools/local_cluster/health.h"

namespace terrane::local_cluster {
namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds;
using SteadyTime = std::chrono::steady_clock::time_point;

constexpr milliseconds kStopLimit{10'000};
constexpr milliseconds kKillLimit{10'000};
constexpr milliseconds kBetweenLooks{20};
constexpr uint64_t kMostReplicas = 26;  // s1-a to s1-z
constexpr std::string_view kRemovedSuffix = ".removed";

SteadyTime After(milliseconds limit) {
  return std::chrono::steady_clock::now() + limit;
}
bool Passed(SteadyTime time) {
  return std::chrono::steady_clock::now() >= time;
}

std::string ProgramOf(Role role) {
  switch (role) {
    case Role::kMetadata:
      return "terrane-meta";
    case Role::kShard:
      return "terrane-shard";
    case Role::kProxy:
      return "terrane-proxy";
  }
  return "";
}

fs::path DirectoryOfThisProgram() {
  std::error_code error;
  return fs::read_symlink("/proc/self/exe", error).parent_path();
}

// The last line that is not empty.
std::string LastLine(const fs::path& path) {
  absl::StatusOr<std::string> text = ReadWholeFile(path);
  if (!text.ok()) return "";
  const std::vector<std::string> lines = absl::StrSplit(*text, '\n', absl::SkipWhitespace());
  return lines.empty() ? "" : lines.back();
}

// `x` if the line ends in status="x", as in a log. Otherwise "".
std::string StatusOfLine(const std::string& line) {
  constexpr std::string_view kStatus = " status=\"";
  const size_t begin = line.find(kStatus);
  return begin == std::string::npos || !line.ends_with('"')
             ? ""
             : line.substr(begin + kStatus.size(), line.size() - 1 - begin - kStatus.size());
}

std::string ReplicaName(std::string_view shard, uint64_t replica) {
  return StrCat(shard, "-", std::string(1, static_cast<char>('a' + replica - 1)));
}

absl::Status CheckReplicas(int replicas) {
  if (replicas == 1 || replicas == 3 || replicas == 5) return absl::OkStatus();
  return InvalidArgument("--replicas: 1, 3 or 5 of each shard");
}

// Adds the replicas without endpoints.
void AddReplicas(const std::string& shard, int replicas, ClusterFile* file) {
  for (int i = 1; i <= replicas; ++i) {
    const auto replica = static_cast<uint64_t>(i);
    file->processes.push_back({ReplicaName(shard, replica), Role::kShard, shard, replica, "", {}});
  }
}

// Free ports that no process of the cluster has. The ports of a stopped process only look free.
absl::StatusOr<std::vector<uint16_t>> ChooseNewPorts(const ClusterFile& file, size_t n) {
  Random random(Random::SystemSeed());
  TERRANE_ASSIGN_OR_RETURN(std::vector<uint16_t> ports, ChooseFreePorts(n + 3 * file.processes.size(), random));
  std::erase_if(ports, [&](uint16_t port) {
    const std::string suffix = StrCat(":", port);
    return std::any_of(file.processes.begin(), file.processes.end(), [&](const ClusterProcess& process) {
      return process.endpoint.ends_with(suffix) || process.mongo_endpoint.ends_with(suffix) ||
             process.http_endpoint.ends_with(suffix);
    });
  });
  ports.resize(n);
  return ports;
}

// Chooses the second or third endpoint of processes. Leaves out running ones, because they would not listen there.
absl::Status ChooseFurtherEndpoints(std::string ClusterProcess::*further, bool of_proxies, ClusterFile* file) {
  std::vector<ClusterProcess*> without;
  for (ClusterProcess& process : file->processes) {
    if ((of_proxies && process.role != Role::kProxy) || !(process.*further).empty()) continue;
    if (State(process.process) == ProcessState::kStopped) without.push_back(&process);
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<uint16_t> ports, ChooseNewPorts(*file, without.size()));
  for (size_t i = 0; i < ports.size(); ++i) {
    const std::string& endpoint = without[i]->endpoint;
    without[i]->*further = StrCat(endpoint.substr(0, endpoint.rfind(':')), ":", ports[i]);
  }
  return absl::OkStatus();
}

absl::Status ChooseEndpoints(ClusterFile* file) {
  std::vector<ClusterProcess*> without;
  for (ClusterProcess& process : file->processes) {
    if (process.endpoint.empty()) without.push_back(&process);
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<uint16_t> ports, ChooseNewPorts(*file, without.size()));
  for (size_t i = 0; i < ports.size(); ++i) {
    std::string address = "127.0.0.1";
    if (file->network) {
      std::vector<std::string> endpoints;
      for (const ClusterProcess& process : file->processes) endpoints.push_back(process.endpoint);
      TERRANE_ASSIGN_OR_RETURN(address, FreeAddress(file->network->subnet, endpoints));
    }
    without[i]->endpoint = StrCat(address, ":", ports[i]);
  }
  return absl::OkStatus();
}

// Whether a process's directory contains only its output and logs. A failed first start leaves such directories.
bool HoldsOnlyLogs(const fs::path& directory) {
  std::error_code error;
  if (!fs::is_directory(fs::symlink_status(directory, error))) return false;
  for (const auto& entry : fs::directory_iterator(directory, error)) {
    const std::string name = entry.path().filename().native();
    if (name != "stdout" && !name.starts_with("log")) return false;
  }
  return !error;
}

// Removes a new cluster that has never served.
void RemoveAllButLogs(const fs::path& directory, const ClusterFile& file) {
  std::error_code error;
  for (const ClusterProcess& process : file.processes) {
    for (const auto& entry : fs::directory_iterator(directory / process.name, error)) {
      const std::string name = entry.path().filename().native();
      if (name != "stdout" && !name.starts_with("log")) fs::remove_all(entry.path(), error);
    }
  }
  ClusterFile::Remove(directory);
}

absl::Status CheckTls(const rpc::TlsFiles& tls, bool netns) {
  if (tls.empty()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(rpc::ReadTls(tls).status());
  if (tls.certificate.empty() || tls.ca.empty()) {
    return InvalidArgument("a cluster with TLS needs --tls-certificate, --tls-key and --tls-ca");
  }
  if (netns || rpc::IsCertificateFor(tls.certificate, "127.0.0.1")) return absl::OkStatus();
  return InvalidArgument("the certificate ", tls.certificate, " is not for 127.0.0.1, which local clusters use");
}

// Whether these flags or the environment may contain the setting `cache`, directly or in a file.
bool MaySetCache(const std::vector<std::string>& flags) {
  const auto may = [](const std::string& flag) { return flag.starts_with("--cache") || flag.starts_with("--config"); };
  return getenv("TERRANE_CACHE") != nullptr || std::any_of(flags.begin(), flags.end(), may);
}

absl::Status NoSuchProcess(const ClusterFile& file, std::string_view name) {
  std::vector<std::string> names;
  for (const ClusterProcess& process : file.processes) names.push_back(process.name);
  return NotFound("no process ", name, ". Processes: ", absl::StrJoin(names, ", "));
}

}  // namespace

// Owns the thread that starts the processes. Tied processes end with that thread, so it must live as long as the
// cluster.
class LocalCluster::Spawner {
 public:
  explicit Spawner(bool tied) : tied_(tied), thread_("spawn", 1, kMostWaiting, Executor::kForEver) {}

  absl::StatusOr<ProcessId> Start(SpawnOptions options) {
    options.tied_to_thread = tied_;
    std::promise<absl::StatusOr<ProcessId>> started;
    if (!thread_.Post([&] { started.set_value(Spawn(options)); }))
      return absl::CancelledError("the cluster is stopping");
    return started.get_future().get();
  }

 private:
  static constexpr size_t kMostWaiting = 1024;
  const bool tied_;
  Executor thread_;
};

LocalCluster::LocalCluster(LocalClusterOptions options)
    : options_(std::move(options)), spawner_(std::make_unique<Spawner>(options_.tied)) {
  if (options_.programs.empty()) options_.programs = DirectoryOfThisProgram();
}

LocalCluster::~LocalCluster() {
  if (options_.tied) (void)Stop();
}

absl::StatusOr<std::unique_ptr<LocalCluster>> LocalCluster::Start(LocalClusterOptions options) {
  if (options.shards < 1 || options.shards > 100) return InvalidArgument("--shards: from 1 to 100");
  TERRANE_RETURN_IF_ERROR(CheckReplicas(options.replicas));
  if (options.metadata != 1 && options.metadata != 3 && options.metadata != 5) {
    return InvalidArgument("--metadata: 1, 3 or 5 nodes");
  }
  if (options.proxies < 1 || options.proxies > 100) return InvalidArgument("--proxies: from 1 to 100");
  std::error_code error;
  const bool made = !fs::exists(options.directory, error);
  TERRANE_RETURN_IF_ERROR(MakeDirectories(options.directory));
  options.directory = fs::canonical(options.directory, error);
  std::unique_ptr<LocalCluster> cluster(new LocalCluster(std::move(options)));
  if (const absl::Status status = cluster->StartAll(); !status.ok()) {
    if (made) fs::remove(cluster->directory(), error);  // fails if it is not empty
    return status;
  }
  return cluster;
}

absl::StatusOr<std::unique_ptr<LocalCluster>> LocalCluster::Open(const fs::path& directory) {
  TERRANE_ASSIGN_OR_RETURN(const ClusterFile file, ClusterFile::Load(directory));
  LocalClusterOptions options;
  options.programs = file.programs;
  std::error_code error;
  options.directory = fs::canonical(directory, error);
  return std::unique_ptr<LocalCluster>(new LocalCluster(std::move(options)));
}

absl::StatusOr<ClusterFile> LocalCluster::NewCluster() const {
  std::vector<fs::path> left;
  for (const auto& entry : fs::directory_iterator(options_.directory)) {
    if (IsLostAndFound(entry)) continue;
    if (!HoldsOnlyLogs(entry.path())) {
      return FailedPrecondition(options_.directory.native(), " is not empty and holds no cluster (there is ",
                                entry.path().filename().native(), "). Choose another --dir");
    }
    left.push_back(entry.path());
  }
  TERRANE_RETURN_IF_ERROR(CheckTls(options_.tls, options_.netns));
  std::error_code error;
  for (const fs::path& path : left) fs::remove_all(path, error);
  ClusterFile file;
  file.cluster = NewUniqueId();
  file.replicas = options_.replicas;
  file.flags = options_.flags;
  file.SetTls(options_.tls);
  if (options_.programs != DirectoryOfThisProgram()) file.programs = options_.programs.native();
  if (options_.log_level != "info") {
    for (Role role : {Role::kMetadata, Role::kShard, Role::kProxy}) {
      file.flags[role].push_back("--log-level=" + options_.log_level);
    }
  }
  for (int i = 1; i <= options_.metadata; ++i) {
    file.processes.push_back({StrCat("m", i), Role::kMetadata, "", static_cast<uint64_t>(i), "", {}});
  }
  for (int i = 1; i <= options_.shards; ++i) {
    AddReplicas(StrCat("s", i), options_.replicas, &file);
  }
  for (int i = 1; i <= options_.proxies; ++i) {
    file.processes.push_back({StrCat("p", i), Role::kProxy, "", 0, "", {}});
  }
  if (options_.netns) {
    TERRANE_ASSIGN_OR_RETURN(const std::string subnet, NetworkNamespaces::ChooseFreeSubnet());
    file.network = ClusterNetwork{file.cluster.substr(0, 6), subnet};
  }
  TERRANE_RETURN_IF_ERROR(ChooseEndpoints(&file));
  return file;
}

std::vector<std::string> LocalCluster::CommandOf(const ClusterFile& file, const ClusterProcess& process) const {
  const fs::path directory = DirectoryOf(process);
  std::vector<std::string> command = {options_.programs / ProgramOf(process.role), "--dir=" + directory.native(),
                                      "--listen=" + process.endpoint, "--log-file=" + (directory / "log").native()};
  std::vector<std::string> members;
  for (const ClusterProcess& other : file.processes) {
    if (other.role == process.role && other.shard == process.shard) {
      members.push_back(StrCat(other.replica, "=", other.endpoint));
    }
  }
  const std::string metadata = absl::StrJoin(file.Endpoints(Role::kMetadata), ",");
  if (process.role != Role::kProxy) {
    command.push_back("--cluster=" + file.cluster);
    command.push_back(StrCat("--replica=", process.replica));
    command.push_back("--members=" + absl::StrJoin(members, ","));
  }
  if (process.role == Role::kShard) command.push_back("--name=" + process.shard);
  if (process.join) command.push_back("--join");
  if (options_.balancer && process.role == Role::kMetadata && options_.programs == DirectoryOfThisProgram())
    command.emplace_back("--balance-new-cluster");
  if (!process.mongo_endpoint.empty()) command.push_back("--mongo-listen=" + process.mongo_endpoint);
  if (!process.http_endpoint.empty()) command.push_back("--http-listen=" + process.http_endpoint);
  if (file.network) command.push_back("--insecure");  // this network has no route to others
  if (process.role != Role::kMetadata) command.push_back("--metadata=" + metadata);
  std::vector<std::string> detours;
  for (const ClusterProcess& other : file.processes) {
    if (!options_.route || other.name == process.name) continue;
    const std::string endpoint = options_.route(process, other);
    if (endpoint != other.endpoint) detours.push_back(StrCat(other.endpoint, "=", endpoint));
  }
  if (!detours.empty()) command.push_back("--address-map=" + absl::StrJoin(detours, ","));
  const auto shard_flags = file.flags.find(Role::kShard);
  // All replicas together get the cache of one process. Programs from elsewhere may be too old for a percentage.
  if (process.role == Role::kShard && options_.programs == DirectoryOfThisProgram() &&
      !MaySetCache(shard_flags == file.flags.end() ? std::vector<std::string>() : shard_flags->second)) {
    const size_t replicas = file.Endpoints(Role::kShard).size();
    command.push_back("--cache=" + ShareOfStoreMemory(MemoryForThisProcess(), replicas));
  }
  if (auto flags = file.flags.find(process.role); flags != file.flags.end()) {
    command.insert(command.end(), flags->second.begin(), flags->second.end());
  }
  if (auto flags = options_.process_flags.find(process.name); flags != options_.process_flags.end()) {
    command.insert(command.end(), flags->second.begin(), flags->second.end());
  }
  return command;
}

absl::Status LocalCluster::Launch(const ClusterFile& file, ClusterProcess* process) {
  const fs::path directory = DirectoryOf(*process);
  TERRANE_RETURN_IF_ERROR(MakeDirectories(directory));
  SpawnOptions options;
  options.arguments = CommandOf(file, *process);
  options.output = directory / "stdout";
  options.working_directory = directory;
  // These variables may have been set for another cluster.
  options.without_variables = {"TERRANE_TLS_CERTIFICATE", "TERRANE_TLS_KEY", "TERRANE_TLS_CA", "TERRANE_CONFIG"};
  if (file.network) options.network_namespace = file.network->Namespaces().PathOf(process->name);
  absl::StatusOr<ProcessId> started = spawner_->Start(std::move(options));
  if (!started.ok()) return Annotate(started.status(), "starting " + process->name);
  process->process = *started;
  return absl::OkStatus();
}

absl::Status LocalCluster::MakeNetwork(const ClusterFile& file) {
  if (!file.network) return absl::OkStatus();
  std::map<std::string, std::string> addresses;
  for (const ClusterProcess& process : file.processes) {
    addresses[process.name] = process.endpoint.substr(0, process.endpoint.rfind(':'));
  }
  return Annotate(file.network->Namespaces().Make(addresses), "cannot make the cluster's network");
}

absl::Status LocalCluster::RemoveIdleNetwork() const {
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  TERRANE_ASSIGN_OR_RETURN(const ClusterFile file, ClusterFile::Load(options_.directory));
  for (const ClusterProcess& process : file.processes) {
    if (State(process.process) != ProcessState::kStopped) return absl::OkStatus();
  }
  return file.network ? file.network->Namespaces().Remove() : absl::OkStatus();
}

absl::Status LocalCluster::StartAll() {
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  absl::StatusOr<ClusterFile> file = ClusterFile::Load(options_.directory);
  const bool is_new = absl::IsNotFound(file.status());
  if (is_new) file = NewCluster();
  TERRANE_RETURN_IF_ERROR(file.status());
  if (options_.mongo) TERRANE_RETURN_IF_ERROR(ChooseFurtherEndpoints(&ClusterProcess::mongo_endpoint, true, &*file));
  if (options_.http) TERRANE_RETURN_IF_ERROR(ChooseFurtherEndpoints(&ClusterProcess::http_endpoint, false, &*file));
  std::vector<ClusterProcess> launched;
  // If this process is killed here, the next start must find what exists. So the file is written before the first
  // process starts, and again after each one.
  absl::Status status = file->Save(options_.directory);
  if (status.ok()) status = NotInterrupted();
  if (status.ok()) {
    status = MakeNetwork(*file);
    if (!status.ok() && is_new) {  // leave nothing of the new cluster
      (void)file->network->Namespaces().Remove();
      ClusterFile::Remove(options_.directory);
      return status;
    }
  }
  for (ClusterProcess& process : file->processes) {
    if (status.ok()) status = NotInterrupted();
    if (!status.ok()) break;
    if (State(process.process) != ProcessState::kStopped) continue;
    if (status = Launch(*file, &process); !status.ok()) break;
    launched.push_back(process);
    status = file->Save(options_.directory);
  }
  lock.Release();
  if (status.ok()) status = AwaitHealthy(launched);
  if (status.ok()) status = AwaitServing(*file);
  // The rebuild needs the processes.
  if (status.ok() || MessageOf(status).contains(kServiceIsBlank)) return status;
  // A shard that was removed through a proxy's address is still in the file.
  const auto removed_shard = std::ranges::find_if(launched, [this](const ClusterProcess& process) {
    return !process.shard.empty() && State(process.process) == ProcessState::kStopped &&
           LastLine(DirectoryOf(process) / "stdout").contains("was removed from the cluster");
  });
  End(launched);
  if (removed_shard != launched.end()) {
    TERRANE_RETURN_IF_ERROR(ForgetShard(removed_shard->shard));
    return StartAll();
  }
  const absl::Status removed = RemoveIdleNetwork();
  if (is_new && !absl::IsCancelled(status)) {
    const absl::StatusOr<DirectoryLock> again = DirectoryLock::Take(options_.directory);
    if (again.ok()) RemoveAllButLogs(options_.directory, *file);
  }
  if (removed.ok()) return status;
  return MakeStatus(status.code(), MessageOf(status), ". Its network could not be removed: ", MessageOf(removed));
}

absl::Status LocalCluster::NotInterrupted() const {
  return options_.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
}

absl::Status LocalCluster::EndedAtStart(const ClusterProcess& process) const {
  const std::optional<int> code = ExitCodeOf(process.process);
  std::string said = LastLine(DirectoryOf(process) / "stdout");
  // If the disk is full, perhaps only the log had space.
  if (said.empty()) said = StatusOfLine(LastLine(DirectoryOf(process) / "log"));
  return Unavailable(
      process.name, " ended while it was starting", code ? StrCat(" (exit code ", *code, ")") : "",
      said.empty() ? StrCat(" without a message; its log is ", (DirectoryOf(process) / "log").native()) : ": " + said);
}

absl::Status LocalCluster::AwaitHealthy(const std::vector<ClusterProcess>& processes) const {
  const SteadyTime end = After(options_.ready_timeout);
  std::atomic<bool> give_up = false;
  const rpc::TlsFiles tls = Tls();
  const auto await = [&](const ClusterProcess& process) -> absl::Status {
    milliseconds limit(500);
    while (!give_up) {
      if (State(process.process) == ProcessState::kStopped) {
        give_up = true;
        return EndedAtStart(process);
      }
      TERRANE_RETURN_IF_ERROR(NotInterrupted());
      const absl::Status health = CheckHealth(process.endpoint, limit, tls);
      if (health.ok()) return health;
      // Each check makes a new connection. On a slow machine, no handshake may fit into the first limit.
      if (absl::IsDeadlineExceeded(health)) limit = std::min(2 * limit, milliseconds(4000));
      if (rpc::NothingWasSent(health) && !rpc::NobodyListens(health)) {
        const absl::Status why = rpc::Diagnose(process.endpoint, tls, milliseconds(500));
        if (absl::IsFailedPrecondition(why)) {  // waiting does not help
          give_up = true;
          return Annotate(why, StrCat(process.name, " at ", process.endpoint));
        }
      }
      if (Passed(end)) {
        return absl::DeadlineExceededError(StrCat(process.name, " is not ready after ",
                                                  options_.ready_timeout.count() / 1000, " s: ", MessageOf(health),
                                                  ". Its log is ", (DirectoryOf(process) / "log").native()));
      }
      std::this_thread::sleep_for(kBetweenLooks);
    }
    return absl::OkStatus();
  };
  std::vector<std::future<absl::Status>> waits;
  for (const ClusterProcess& process : processes) {
    waits.push_back(std::async(std::launch::async, await, std::cref(process)));
  }
  absl::Status status;
  for (auto& wait : waits) {
    if (absl::Status one = wait.get(); status.ok()) status = one;
  }
  return status;
}

absl::Status LocalCluster::AwaitServing(const ClusterFile& file) const {
  const SteadyTime end = After(options_.ready_timeout);
  client::Options options;
  options.proxies = file.Endpoints(Role::kProxy);
  const rpc::TlsFiles tls = file.Tls();
  options.tls_ca_file = tls.ca;
  options.tls_certificate_file = tls.certificate;
  options.tls_key_file = tls.key;
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, client::Client::Connect(options));
  while (true) {
    TERRANE_RETURN_IF_ERROR(NotInterrupted());
    std::string missing;
    absl::StatusOr<v1::StatusResponse> status = client->Status({.deadline = milliseconds(1000)});
    if (absl::IsUnauthenticated(status.status()) && options.proxies != file.Endpoints(Role::kMetadata)) {
      // The proxy has the users, so it serves. The metadata service lets the processes of its cluster ask directly.
      options.proxies = file.Endpoints(Role::kMetadata);
      TERRANE_ASSIGN_OR_RETURN(client, client::Client::Connect(options));
      continue;
    }
    if (!status.ok()) missing = StrCat("the metadata service: ", MessageOf(status.status()));
    for (const ClusterProcess& process : file.processes) {
      if (!status.ok() || process.role != Role::kShard) continue;
      bool leads = false;
      for (const v1::Shard& shard : status->shards()) {
        leads = leads || (shard.name() == process.shard && !shard.leader_endpoint().empty());
      }
      if (!leads) missing = StrCat("shard ", process.shard, " is not registered or has no leader");
    }
    if (missing.empty()) return absl::OkStatus();
    if (missing.contains(kServiceIsBlank) ||
        (status.ok() && std::ranges::contains(status->problems(), kServiceIsBlank)))
      return FailedPrecondition("the processes run, but ", kServiceIsBlank);
    for (const ClusterProcess& process : file.processes) {
      if (State(process.process) == ProcessState::kStopped) return EndedAtStart(process);
    }
    if (Passed(end)) {
      return absl::DeadlineExceededError(
          StrCat("not ready after ", options_.ready_timeout.count() / 1000, " s: ", missing));
    }
    std::this_thread::sleep_for(kBetweenLooks);
  }
}

std::vector<ProcessInfo> LocalCluster::Processes() const {
  std::vector<ProcessInfo> list;
  absl::StatusOr<ClusterFile> file = ClusterFile::Load(options_.directory);
  if (!file.ok()) return list;
  for (const ClusterProcess& process : file->processes) {
    list.push_back({process, State(process.process), DirectoryOf(process)});
  }
  return list;
}

absl::StatusOr<ProcessInfo> LocalCluster::Process(std::string_view name) const {
  TERRANE_ASSIGN_OR_RETURN(const ClusterFile file, ClusterFile::Load(options_.directory));
  const ClusterProcess* process = file.Find(name);
  if (process == nullptr) return NoSuchProcess(file, name);
  return ProcessInfo{*process, State(process->process), DirectoryOf(*process)};
}

std::vector<std::string> LocalCluster::ProxyEndpoints() const {
  absl::StatusOr<ClusterFile> file = ClusterFile::Load(options_.directory);
  return file.ok() ? file->Endpoints(Role::kProxy) : std::vector<std::string>();
}

std::string LocalCluster::MongoUri() const {
  absl::StatusOr<ClusterFile> file = ClusterFile::Load(options_.directory);
  return file.ok() ? file->MongoUri() : "";
}

rpc::TlsFiles LocalCluster::Tls() const {
  absl::StatusOr<ClusterFile> file = ClusterFile::Load(options_.directory);
  return file.ok() ? file->Tls() : rpc::TlsFiles();
}

std::optional<ClusterNetwork> LocalCluster::Network() const {
  absl::StatusOr<ClusterFile> file = ClusterFile::Load(options_.directory);
  return file.ok() ? file->network : std::nullopt;
}

int LocalCluster::End(const std::vector<ClusterProcess>& processes) const {
  for (const ClusterProcess& process : processes) {
    Signal(process.process, SIGTERM);
    Signal(process.process, SIGCONT);  // a paused process gets SIGTERM only after this
  }
  const SteadyTime end = After(kStopLimit);
  int killed = 0;
  for (const ClusterProcess& process : processes) {
    const auto left = std::chrono::duration_cast<milliseconds>(end - std::chrono::steady_clock::now());
    if (WaitForEnd(process.process, std::max(left, milliseconds(0)))) continue;
    Signal(process.process, SIGKILL);
    WaitForEnd(process.process, kKillLimit);
    ++killed;
  }
  return killed;
}

absl::StatusOr<int> LocalCluster::Stop() {
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  TERRANE_ASSIGN_OR_RETURN(const ClusterFile file, ClusterFile::Load(options_.directory));
  int killed = 0;
  // Clients of a service stop before the service.
  for (Role role : {Role::kProxy, Role::kShard, Role::kMetadata}) {
    std::vector<ClusterProcess> processes;
    for (const ClusterProcess& process : file.processes) {
      if (process.role == role) processes.push_back(process);
    }
    killed += End(processes);
  }
  if (file.network) TERRANE_RETURN_IF_ERROR(file.network->Namespaces().Remove());
  return killed;
}

absl::StatusOr<int> LocalCluster::StopProcess(std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, Process(name));
  return End({info.process});
}

absl::Status LocalCluster::Kill(std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, Process(name));
  Signal(info.process.process, SIGKILL);
  if (WaitForEnd(info.process.process, kKillLimit)) return absl::OkStatus();
  return absl::DeadlineExceededError(StrCat(name, " does not end although it was killed (it may hang in the disk)"));
}

absl::Status LocalCluster::Pause(std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, Process(name));
  if (info.state == ProcessState::kStopped) return FailedPrecondition(name, " is not running");
  Signal(info.process.process, SIGSTOP);
  // The signal takes effect some time after kill() has returned.
  while (State(info.process.process) == ProcessState::kRunning)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return absl::OkStatus();
}

absl::Status LocalCluster::Resume(std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, Process(name));
  if (info.state == ProcessState::kStopped) return FailedPrecondition(name, " is not running");
  Signal(info.process.process, SIGCONT);
  return absl::OkStatus();
}

absl::Status LocalCluster::SetCable(std::string_view name, bool plugged) const {
  TERRANE_ASSIGN_OR_RETURN(const ClusterFile file, ClusterFile::Load(options_.directory));
  if (file.Find(name) == nullptr) return NoSuchProcess(file, name);
  if (!file.network) {
    return FailedPrecondition("the processes have no cables: the cluster was not made with `cluster start --netns`");
  }
  return file.network->Namespaces().SetCable(std::string(name), plugged);
}
absl::Status LocalCluster::Unplug(std::string_view name) {
  return SetCable(name, false);
}
absl::Status LocalCluster::Plug(std::string_view name) {
  return SetCable(name, true);
}

absl::Status LocalCluster::StartProcess(std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  TERRANE_ASSIGN_OR_RETURN(ClusterFile file, ClusterFile::Load(options_.directory));
  ClusterProcess* process = file.Find(name);
  if (process == nullptr) return NoSuchProcess(file, name);
  if (State(process->process) == ProcessState::kStopped) {
    TERRANE_RETURN_IF_ERROR(MakeNetwork(file));
    TERRANE_RETURN_IF_ERROR(Launch(file, process));
    TERRANE_RETURN_IF_ERROR(file.Save(options_.directory));
  }
  lock.Release();
  return AwaitHealthy({*process});
}

absl::Status LocalCluster::Restart(std::string_view name) {
  TERRANE_RETURN_IF_ERROR(StopProcess(name).status());
  return StartProcess(name);
}

absl::StatusOr<std::string> LocalCluster::AddShard(std::optional<int> replicas) {
  if (replicas) TERRANE_RETURN_IF_ERROR(CheckReplicas(*replicas));
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  TERRANE_ASSIGN_OR_RETURN(ClusterFile file, ClusterFile::Load(options_.directory));
  int number = 1;
  const auto is_taken = [&](const std::string& name) {
    return !file.OfShard(name).empty() || fs::exists(options_.directory / StrCat(name, kRemovedSuffix));
  };
  while (is_taken(StrCat("s", number))) ++number;
  const std::string shard = StrCat("s", number);
  AddReplicas(shard, replicas.value_or(file.ReplicasOfNewShard()), &file);
  TERRANE_RETURN_IF_ERROR(ChooseEndpoints(&file));
  TERRANE_RETURN_IF_ERROR(MakeNetwork(file));
  std::vector<ClusterProcess> launched;
  for (ClusterProcess* process : file.OfShard(shard)) {
    TERRANE_RETURN_IF_ERROR(Launch(file, process));
    TERRANE_RETURN_IF_ERROR(file.Save(options_.directory));
    launched.push_back(*process);
  }
  lock.Release();
  TERRANE_RETURN_IF_ERROR(AwaitHealthy(launched));
  TERRANE_RETURN_IF_ERROR(AwaitServing(file));
  return shard;
}

absl::StatusOr<ProcessInfo> LocalCluster::AddReplica(std::string_view shard) {
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  TERRANE_ASSIGN_OR_RETURN(ClusterFile file, ClusterFile::Load(options_.directory));
  uint64_t replica = 0;
  for (const ClusterProcess* process : file.OfShard(shard)) replica = std::max(replica, process->replica);
  if (replica == 0) return NotFound("no shard ", shard, " in ", options_.directory.native());
  // Do not reuse the number of a replica whose directory still exists.
  std::error_code error;
  do {
    ++replica;
  } while (fs::exists(options_.directory / ReplicaName(shard, replica), error));
  if (replica > kMostReplicas) {
    return FailedPrecondition("shard ", shard, " has no name left for a replica; the last one is ",
                              ReplicaName(shard, kMostReplicas), ". Remove the directories of replicas that are gone");
  }
  ClusterProcess added{ReplicaName(shard, replica), Role::kShard, std::string(shard), replica, "", {}};
  added.join = true;
  file.processes.push_back(added);
  TERRANE_RETURN_IF_ERROR(ChooseEndpoints(&file));
  TERRANE_RETURN_IF_ERROR(MakeNetwork(file));
  ClusterProcess* process = &file.processes.back();
  TERRANE_RETURN_IF_ERROR(Launch(file, process));
  TERRANE_RETURN_IF_ERROR(file.Save(options_.directory));
  lock.Release();
  if (absl::Status healthy = AwaitHealthy({*process}); !healthy.ok()) {
    ForgetReplica(process->name).IgnoreError();  // the caller needs the first error
    return healthy;
  }
  return Process(process->name);
}

absl::StatusOr<int> LocalCluster::ForgetReplica(std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const int killed, StopProcess(name));
  TERRANE_ASSIGN_OR_RETURN(DirectoryLock lock, DirectoryLock::Take(options_.directory));
  TERRANE_ASSIGN_OR_RETURN(ClusterFile file, ClusterFile::Load(options_.directory));
  if (file.network) TERRANE_RETURN_IF_ERROR(file.network->Namespaces().RemoveProcess(std::string(name)));
  std::erase_if(file.processes, [&](const ClusterProcess& process) { return process.name == name; });
  TERRANE_RETURN_IF_ERROR(file.Save(options_.directory));
  return killed;
}

absl::Status LocalCluster::ForgetShard(std::string_view shard) {
  TERRANE_RETURN_IF_ERROR(WriteFileDurably(options_.directory / StrCat(shard, kRemovedSuffix),
                                           "This shard was removed. Its directories can be deleted, this file not.\n"));
  for (const ProcessInfo& info : Processes()) {
    if (info.process.shard == shard) TERRANE_RETURN_IF_ERROR(ForgetReplica(info.process.name).status());
  }
  return absl::OkStatus();
}

}  // namespace terrane::local_cluster
