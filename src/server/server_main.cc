#include "server/server_main.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <map>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/synchronization/mutex.h"
#include "common/base/directories.h"
#include "common/base/endpoint.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/region_names.h"
#include "common/runtime/clock_with_offset.h"
#include "common/runtime/cluster_clock.h"
#include "common/runtime/logging.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/version.h"
#include "document/geo/library.h"
#include "document/libraries.h"
#include "document/text/library.h"
#include "net/rpc/address_map.h"
#include "net/rpc/peer_bindings.h"
#include "net/rpc/server.h"
#include "server/advertise.h"
#include "server/background.h"
#include "server/certificate_watch.h"
#include "server/http_port.h"
#include "server/open_files.h"
#include "server/process_metrics.h"
#include "server/protobuf_log.h"
#include "server/rotation_signal.h"
#include "server/service_manager.h"

namespace terrane::server {
namespace {

namespace fs = std::filesystem;

// Locks the directory for this process with flock() on the directory itself. So a killed process leaves no lock file.
absl::StatusOr<int> LockDirectory(const fs::path& directory) {
  TERRANE_RETURN_IF_ERROR(MakeDirectories(directory));
  const int fd = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return absl::ErrnoToStatus(errno, ToAbsl(directory.native()));
  if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    close(fd);
    absl::StatusOr<std::string> pid = ReadWholeFile(directory / "pid");
    if (pid.ok() && pid->ends_with('\n')) pid->pop_back();
    return FailedPrecondition("directory ", directory.native(), " is in use",
                              pid.ok() ? " by process " + *pid : std::string(),
                              ". Stop that process, or choose another --dir");
  }
  return fd;
}

// The kinds of processes know each other by their certificates, so one for another kind would be refused later, by peers.
absl::Status CheckOwnCertificate(const std::string& program, const rpc::TlsFiles& tls) {
  const frames::Holder holder = rpc::HolderOf(tls);
  if (holder == frames::Holder::kUnnamed) return absl::OkStatus();
  if (tls.ca.empty())
    return InvalidArgument("--tls-ca is missing: without it, this process cannot recognize its peers");
  const bool fits = holder == frames::Holder::kNode || StrCat("terrane-", NameOf(holder)).starts_with(program);
  if (!fits) {
    return InvalidArgument("the certificate ", tls.certificate, " is for a ", NameOf(holder), ", not for ", program,
                           "; see terrane certificates create --help");
  }
  if (tls.clients != rpc::ClientCertificates::kIgnored || program == "terrane-proxy") return absl::OkStatus();
  return InvalidArgument("--tls-auth-clients is no, but ", program,
                         " recognizes its peers by their certificates; say optional");
}

absl::Status OpenPeerBindings(const CommonSettings& settings) {
  const rpc::TlsFiles& tls = settings.tls;
  if (tls.ca.empty() || tls.clients == rpc::ClientCertificates::kIgnored) {
    if (settings.tls_peers.empty() || settings.tls_peers == kAnyCertificates) return absl::OkStatus();
    return InvalidArgument("--tls-peers needs --tls-ca, and --tls-auth-clients yes or optional");
  }
  TERRANE_ASSIGN_OR_RETURN(const rpc::TlsPem pem, rpc::ReadTls(tls));
  const frames::Certificate own = rpc::FactsOf(pem.certificate).value_or(rpc::CertificateFacts()).subject;
  return Annotate(rpc::PeerBindings::OfProcess().Open(settings.directory, own, settings.tls_peers), "--tls-peers");
}

// Call it before anything uses the ClusterClock.
absl::Status ShiftClockForTests(const CommonSettings& settings) {
  std::shared_ptr<const ClockJump> jump;
  if (!settings.test_clock_jump.empty()) {
    TERRANE_ASSIGN_OR_RETURN(jump, MapClockJump(fs::path(settings.directory) / settings.test_clock_jump));
  }
  if (jump || settings.test_clock_offset.count() != 0)
    ClusterClock::OfProcess(new ClockWithOffset(settings.test_clock_offset, jump));
  return absl::OkStatus();
}

void StopRunning(const RunningServer& server, std::chrono::milliseconds grace, HttpPort* http) {
  http->BeginStop();
  const MonotonicTime until = Clock::System()->Now() + grace;
  for (const auto& step : server.before_stop) step(until);
  Timer timer;
  const Timer::Id interrupt = server.interrupt ? timer.After(std::chrono::seconds(1), server.interrupt) : 0;
  http->Stop();
  timer.Cancel(interrupt);
  timer.Stop();
  server.stop();
}

absl::Status CheckGivenCores() {
  const char* const given = std::getenv("TERRANE_CORES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
  if (given == nullptr || *given == '\0' || StrCat(CoresForThisProcess()) == given) return absl::OkStatus();
  return InvalidArgument("TERRANE_CORES is '", given, "', but must be a whole number from 1 to 1024");
}

// If the port is in use, the process ends with a special exit code.
int ExitCodeOfStart(const absl::Status& status) {
  return absl::IsUnavailable(status) ? kExitAddressInUse : ExitCodeFor(status);
}

int Fail(const std::string& program, const absl::Status& status) {
  std::cerr << "error: " << MessageOf(status) << std::endl;
  LogError(program, "cannot start", {{"status", status}});
  FlushLogs();
  return ExitCodeOfStart(status);
}

}  // namespace

void CommonSettings::Define(CommandLine* line) {
  line->Add("dir", &directory, "Directory of this process: pid, endpoint and data");
  line->Require("dir");
  const auto take_listen = [this](const std::string& text) {
    listen = text;
    return std::string();
  };
  line->Add("listen", listen.empty() ? listen_default : listen, take_listen,
            "host:port to listen on; port 0 takes a free one; DIR/endpoint names it");
  line->Add("log-level", &log_level, "debug, info, warn, error or off");
  line->Add("log-file", &log_file, "File for the log; empty: standard error");
  line->Add("tls-certificate", &tls.certificate, "PEM file with the certificate chain of this process");
  line->Add("tls-key", &tls.key, "PEM file with its key");
  line->Add("tls-ca", &tls.ca, "PEM file with the certificates of trusted authorities");
  line->Add("tls-peers", &tls_peers,
            "Subjects of the peers whose certificates name no kind: CN=db1,O=Example;CN=db2,O=Example; or any");
  const auto take_clients = [this](const std::string& text) {
    using Clients = rpc::ClientCertificates;
    const std::map<std::string, Clients> choices = {
        {"yes", Clients::kRequired}, {"optional", Clients::kOptional}, {"no", Clients::kIgnored}};
    const auto choice = choices.find(text);
    if (choice == choices.end()) return "\"" + text + "\" is none of yes, optional, no";
    tls.clients = choice->second;
    names_client_certificates = true;
    return std::string();
  };
  line->Add("tls-auth-clients", "yes", take_clients,
            "With tls-ca: whether clients must have a certificate: yes, optional (checked if there is one) or no");
  const auto take_mode = [this](const std::string& text) {
    const std::map<std::string, rpc::TlsMode> choices = {
        {"allow", rpc::TlsMode::kAllow}, {"prefer", rpc::TlsMode::kPrefer}, {"require", rpc::TlsMode::kRequire}};
    const auto choice = choices.find(text);
    if (choice == choices.end()) return "\"" + text + "\" is none of allow, prefer, require";
    tls.mode = choice->second;
    names_tls_mode = true;
    return std::string();
  };
  line->Add("tls-mode", "require", take_mode,
            "The steps to switch TLS on: allow (accepts it), prefer (also uses it) and require (accepts nothing else)");
  line->Add("insecure", &insecure, "Allow listening beyond loopback without TLS; for terrane serve also without users");
  const auto take_http = [this](const std::string& address) {
    http_listen = address;
    return std::string();
  };
  line->Add("http-listen", http_usual, take_http,
            "host:port for /healthz, /ready, /metrics and, with a proxy, the web console; or off");
  line->Add("http-names", &http_names,
            "Further host names at which browsers reach a console without TLS: db.example.com,*.example.org");
  line->Add("old-libraries", &old_libraries,
            "Directory with the ICU or Snowball that has made the indexes, until terrane upgrade libraries");
  line->Add("stop-grace", &stop_grace, "After SIGTERM, how long running requests of clients may take to end");
  line->Add("address-map", &address_map, "Connect to the second address instead of the first: host:port=host:port,...");
  line->Add("test-clock-offset", &test_clock_offset, "For tests: how far the wall clock of this process is ahead");
  line->Add("test-clock-jump", &test_clock_jump,
            "For tests: file, relative to DIR, by which a test makes the wall clock jump");
}

void CommonSettings::DefineRegion(CommandLine* line) {
  const auto take = [this](const std::string& name) {
    region = name;
    return name.empty() ? std::string() : std::string(MessageOf(CheckRegionName(name)));
  };
  line->Add("region", "", take, "The site of this machine, such as eu-west. Reads prefer replicas there");
}

void CommonSettings::AllowLoginsWithoutCertificate() {
  if (names_client_certificates || tls.ca.empty() || rpc::HolderOf(tls) == frames::Holder::kUnnamed) return;
  tls.clients = rpc::ClientCertificates::kOptional;
  needs_certificate_or_login = tls.is_required();
}

void DefineTimeouts(CommandLine* line, replication::Timeouts* timeouts) {
  line->Add("heartbeat", &timeouts->heartbeat, "Time between heartbeats of a leader");
  line->Add("election-min", &timeouts->election_min, "Shortest time without a leader before an election");
  line->Add("election-max", &timeouts->election_max, "Longest time without a leader before an election");
  line->Add("slow-disk", &timeouts->slow_disk, "A leader whose log write takes longer hands leadership on");
}

absl::Status CheckTimeouts(const replication::Timeouts& timeouts) {
  if (timeouts.heartbeat.count() >= 1 && timeouts.election_min >= 2 * timeouts.heartbeat &&
      timeouts.election_max >= timeouts.election_min) {
    return absl::OkStatus();
  }
  return InvalidArgument("--election-min must be at least twice --heartbeat, and --election-max at least that");
}

void DefineFeatureLevel(CommandLine* line, int64_t* level) {
  line->Add("test-feature-level", level, kFirstFeatureLevel, 1000,
            "For tests: the feature level of this program, as if its version were another one");
}

void GroupSettings::Define(CommandLine* line) {
  line->Add(
      "advertise", &advertise,
      "host:port that other processes connect to; empty: this replica's entry in --members, or the bound address");
  line->Add("cluster", &cluster,
            "Id of the cluster (terrane status --json shows it); only a shard with one replica can learn it from the "
            "metadata service");
  line->Add("replica", &replica, 1, 1'000'000, "Number of this replica in its group");
  line->Add("members", &members, "All replicas of the group: 1=host:port,2=host:port,...; empty: only this one");
  DefineTimeouts(line, &timeouts);
  DefineFeatureLevel(line, &feature_level);
}

absl::StatusOr<std::vector<replication::Member>> GroupSettings::Members() const {
  std::vector<replication::Member> list;
  std::set<uint64_t> numbers;
  for (const std::string& member : members) {
    const size_t equals = member.find('=');
    uint64_t number = 0;
    if (equals == std::string::npos || !absl::SimpleAtoi(member.substr(0, equals), &number) || number == 0 ||
        equals + 1 == member.size()) {
      return InvalidArgument("--members: \"", member, "\" is not of the form NUMBER=host:port");
    }
    if (!numbers.insert(number).second) return InvalidArgument("--members: replica ", number, " is named twice");
    list.push_back({ReplicaId(number), member.substr(equals + 1)});
  }
  if (!list.empty() && !numbers.contains(static_cast<uint64_t>(replica))) {
    return InvalidArgument("--members: replica ", replica, " (--replica) is not among them");
  }
  TERRANE_RETURN_IF_ERROR(CheckTimeouts(timeouts));
  return list;
}

absl::Status GroupSettings::ChooseAdvertised(const std::vector<std::string>& metadata, CommonSettings* common) {
  if (!advertise.empty()) return Annotate(CheckEndpoint(advertise), "--advertise");
  TERRANE_ASSIGN_OR_RETURN(const std::vector<replication::Member> list, Members());
  for (const replication::Member& member : list) {
    const bool own = member.replica.value() == static_cast<uint64_t>(replica);
    if (own) advertise = member.address;
    // With an address map, the address of another member may lead to another machine.
    if (!own && member.address == common->listen && common->address_map.empty()) {
      return InvalidArgument("--replica is ", replica, ", but --members names ", common->listen,
                             " (--listen) as replica ", member.replica.value());
    }
  }
  if (!advertise.empty() && !common->listen.ends_with(":0") && PortOf(advertise) != PortOf(common->listen)) {
    LogWarn("server", "this process listens on another port than others connect to; is --members right?",
            {{"listens", common->listen}, {"others connect to", advertise}});
  }
  if (!advertise.empty() || !ListensEverywhere(common->listen)) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(common->listen, WithPort(common->listen));
  advertise = ReachableAddress(common->listen, metadata, common->tls);
  LogInfo("server", "other processes connect to this address; --advertise changes it", {{"endpoint", advertise}});
  return absl::OkStatus();
}

absl::Status CheckEndpoints(std::string_view setting, const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(endpoint), setting));
  return absl::OkStatus();
}

void AnnounceStart(const std::string& text) {
  std::cout << text << std::flush;
  LeaveTerminal();
  NotifyReady();
}

int Serve(const std::string& program, const CommonSettings& settings,
          const std::function<absl::StatusOr<RunningServer>()>& start, const std::function<absl::Status()>& check) {
  StopSignal stop;  // before any thread
  if (settings.rotates_log_by_signal) RotationSignal::Block();
  prctl(PR_SET_NAME, program.c_str());  // after StartAgain, ps and pgrep would know the process as "exe"
  text::Install();
  geo::Install();
  // Otherwise gRPC would log each failed connection in its own words. Our log has the status of the call.
  setenv("GRPC_VERBOSITY", "NONE", /*overwrite=*/0);
  // Debian's Abseil looks for deadlocks at each lock that gRPC takes.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  absl::StatusOr<LogLevel> level = ParseLogLevel(settings.log_level);
  if (!level.ok()) return Fail(program, Annotate(level.status(), "--log-level"));
  if (!settings.old_libraries.empty()) {
    if (absl::Status status = document::LoadOldLibraries(settings.old_libraries); !status.ok())
      return Fail(program, Annotate(status, "--old-libraries"));
  }
  if (absl::Status status = CheckGivenCores(); !status.ok()) return Fail(program, status);
  if (absl::Status status = rpc::SetAddressMap(settings.address_map); !status.ok()) {
    return Fail(program, Annotate(status, "--address-map"));
  }
  const fs::path directory = settings.directory;
  absl::StatusOr<int> lock = LockDirectory(directory);
  if (!lock.ok()) return Fail(program, lock.status());
  if (absl::Status status = StartLogging(*level, settings.log_file); !status.ok()) return Fail(program, status);

  LogForProtobuf();
  const auto rotation = settings.rotates_log_by_signal ? std::make_unique<RotationSignal>() : nullptr;
  RaiseOpenFileLimit(program);
  LogInfo(program, "starting",
          {{"version", VersionNumber()},
           {"commit", GitCommit()},
           {"dir", directory.native()},
           {"cores", CoresForThisProcess()}});
  if (absl::Status status = WriteFileAtomically(directory / "pid", StrCat(getpid(), "\n")); !status.ok()) {
    return Fail(program, status);
  }
  // While a server exists, gRPC keeps the threads that run callbacks. Otherwise they end with the last channel, and gRPC
  // crashes if one of them closes it, such as when a process starts and a peer does not answer.
  const auto callback_threads = rpc::Server::Start({.address = ""}, {});
  const metrics::Source process_metrics([&program](metrics::Page* page) { WriteProcessMetrics(program, page); });
  const CertificateWatch certificate(settings.tls);
  HttpPort http;
  absl::Status prepared = CheckOwnCertificate(program, settings.tls);
  if (settings.names_tls_mode && settings.tls.empty())
    prepared = InvalidArgument("--tls-mode needs --tls-certificate, --tls-key and --tls-ca");
  if (prepared.ok()) prepared = ShiftClockForTests(settings);
  if (prepared.ok() && check) prepared = check();
  if (prepared.ok()) prepared = OpenPeerBindings(settings);
  if (prepared.ok()) prepared = http.Listen(settings);
  absl::StatusOr<RunningServer> server = prepared.ok() ? start() : prepared;
  absl::Status status = server.status();
  const std::string console = status.ok() ? http.Serve(*server) : "";
  if (status.ok()) status = WriteFileAtomically(directory / "endpoint", server->address + "\n");
  if (!status.ok()) {
    http.Stop();
    if (server.ok()) server->stop();
    std::error_code ignored;
    fs::remove(directory / "pid", ignored);
    return absl::IsCancelled(status) && StopSignal::Arrived() ? kExitOk : Fail(program, status);
  }
  LogInfo(program, "serving", {{"endpoint", server->address}});
  if (server->on_serving) server->on_serving();
  AnnounceStart(server->greeting.empty() ? "" : server->greeting + console);
  const int signal = stop.Wait();
  LogInfo(program, "stopping", {{"signal", signal}});
  StopRunning(*server, settings.stop_grace, &http);
  std::error_code ignored;
  fs::remove(directory / "endpoint", ignored);
  fs::remove(directory / "pid", ignored);
  LogInfo(program, "stopped");
  FlushLogs();
  close(*lock);
  return kExitOk;
}

}  // namespace terrane::server
