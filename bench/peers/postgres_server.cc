#include "postgres_server.h"

#include <pwd.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <thread>
#include <vector>

#include "absl/strings/str_split.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "postgres_client.h"
#include "process_usage.h"
#include "tools/local_cluster/free_ports.h"

namespace terrane::bench {
namespace {

using local_cluster::ProcessId;

constexpr const char* kPostgres = "/usr/lib/postgresql/15/bin/postgres";
constexpr const char* kInitdb = "/usr/lib/postgresql/15/bin/initdb";
constexpr const char* kPgbouncer = "/usr/sbin/pgbouncer";
constexpr const char* kUser = "bench";
constexpr std::chrono::seconds kPatience{30};

std::filesystem::path LogOf(const std::filesystem::path& directory, const std::string& program) {
  return directory / (program + ".log");
}

// An error with the last line that the program has written.
absl::Status Failed(const std::filesystem::path& directory, const std::string& program, const std::string& what) {
  const auto log = ReadWholeFile(LogOf(directory, program));
  const std::vector<std::string> lines = absl::StrSplit(log.value_or(""), '\n', absl::SkipWhitespace());
  return Unavailable(program, " ", what, lines.empty() ? "" : ": ", lines.empty() ? "" : lines.back());
}

// The user to run the servers as. nullptr: the one that runs the bench.
absl::StatusOr<const passwd*> ServerUser() {
  if (geteuid() != 0) return nullptr;
  const passwd* const user = getpwnam("postgres");
  if (user == nullptr) return FailedPrecondition("there is no user postgres, as whom root can run PostgreSQL");
  return user;
}

// Creates the directory so that only the servers' user can use it.
absl::Status MakeServerDirectory(const std::filesystem::path& directory) {
  TERRANE_ASSIGN_OR_RETURN(const passwd* const user, ServerUser());
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) return Unavailable("cannot create ", directory.native(), ": ", error.message());
  if (user == nullptr) return absl::OkStatus();
  const std::filesystem::path parent = directory.parent_path();
  if (chown(directory.c_str(), user->pw_uid, user->pw_gid) != 0 ||
      chown(parent.c_str(), static_cast<uid_t>(-1), user->pw_gid) != 0) {
    return absl::ErrnoToStatus(errno, ToAbsl(directory.native()));
  }
  std::filesystem::permissions(parent, std::filesystem::perms::group_exec, std::filesystem::perm_options::add);
  return absl::OkStatus();
}

// Starts a program as the servers' user. It gets the signal `at_our_end` when the bench ends without stopping it.
absl::StatusOr<ProcessId> Launch(const std::filesystem::path& directory, const std::string& name,
                                 const std::string& at_our_end, const std::vector<std::string>& command) {
  TERRANE_ASSIGN_OR_RETURN(const passwd* const user, ServerUser());
  local_cluster::SpawnOptions options;
  options.arguments = {"/usr/bin/setpriv", "--pdeathsig", at_our_end};
  if (user != nullptr) {
    for (const char* const flag : {"--reuid=postgres", "--regid=postgres", "--init-groups"}) {
      options.arguments.emplace_back(flag);
    }
  }
  options.arguments.insert(options.arguments.end(), command.begin(), command.end());
  options.output = LogOf(directory, name);
  options.working_directory = directory;
  options.tied_to_thread = true;
  return local_cluster::Spawn(options);
}

// kFailedPrecondition: a directory above is closed to the servers' user.
absl::Status CheckReachable(const std::filesystem::path& directory) {
  TERRANE_ASSIGN_OR_RETURN(const ProcessId test,
                           Launch(directory, "test", "KILL", {"/usr/bin/test", "-w", directory.native()}));
  if (local_cluster::WaitForEnd(test, kPatience) && local_cluster::ExitCodeOf(test) == 0) return absl::OkStatus();
  return FailedPrecondition("the user postgres, who runs PostgreSQL for root, cannot reach ", directory.native(),
                            "; choose another place with --dir");
}

absl::Status CreateDatabase(const std::filesystem::path& directory, const std::string& password) {
  const std::filesystem::path password_file = directory / "password";
  TERRANE_RETURN_IF_ERROR(WriteFileAtomically(password_file, password + "\n"));
  TERRANE_ASSIGN_OR_RETURN(
      const ProcessId initdb,
      Launch(directory, "initdb", "KILL",
             {kInitdb, "--pgdata=data", StrCat("--username=", kUser), "--pwfile=password", "--auth=scram-sha-256",
              "--encoding=UTF8", "--locale=C.UTF-8", "--no-sync", "--no-instructions"}));
  if (!local_cluster::WaitForEnd(initdb, kPatience)) return Failed(directory, "initdb", "did not end within 30 s");
  if (local_cluster::ExitCodeOf(initdb) != 0) return Failed(directory, "initdb", "failed");
  return absl::OkStatus();
}

absl::Status AwaitConnection(const PostgresAddress& address, const ProcessId& process,
                             const std::filesystem::path& directory, const std::string& name) {
  constexpr std::chrono::milliseconds kAskAgain{10};
  const auto end = std::chrono::steady_clock::now() + kPatience;
  while (true) {
    absl::Status connected = PostgresClient::Connect(address).status();
    if (connected.ok()) return connected;
    if (local_cluster::State(process) == local_cluster::ProcessState::kStopped) {
      return Failed(directory, name, "ended while it was starting");
    }
    if (std::chrono::steady_clock::now() > end) return Annotate(connected, StrCat(name, " did not start within 30 s"));
    std::this_thread::sleep_for(kAskAgain);
  }
}

std::string PoolerSettings(const PostgresAddress& direct, uint16_t port) {
  return StrCat("[databases]\npostgres = host=127.0.0.1 port=", direct.port,
                "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = ", port,
                "\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users\npool_mode = transaction\n"
                "stats_users = ",
                kUser, "\n");
}

void Stop(const ProcessId& process, int signal) {
  local_cluster::Signal(process, signal);
  if (local_cluster::WaitForEnd(process, std::chrono::seconds(10))) return;
  local_cluster::Signal(process, SIGKILL);
  local_cluster::WaitForEnd(process, std::chrono::seconds(10));
}

}  // namespace

absl::Status CheckPostgresPrograms() {
  for (const char* const program : {kPostgres, kPgbouncer}) {
    if (::access(program, X_OK) != 0) {
      return FailedPrecondition("there is no ", program, "; `./dev bench --peers` installs it as root");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<PostgresServer>> PostgresServer::Start(const std::filesystem::path& directory,
                                                                      const std::filesystem::path& programs) {
  std::unique_ptr<PostgresServer> server(new PostgresServer());
  Random random(Random::SystemSeed());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<uint16_t> ports, local_cluster::ChooseFreePorts(2, random));
  server->direct_ = {ports[0], kUser, NewUniqueId()};
  server->pooled_ = server->direct_;
  server->pooled_.port = ports[1];
  TERRANE_RETURN_IF_ERROR(MakeServerDirectory(directory));
  TERRANE_RETURN_IF_ERROR(CheckReachable(directory));
  TERRANE_RETURN_IF_ERROR(CreateDatabase(directory, server->direct_.password));

  // A copy, since the servers' user may not be able to read the build directory.
  const std::filesystem::path preloaded = directory / "keep_session.so";
  std::error_code error;
  std::filesystem::copy_file(programs / "keep_session.so", preloaded, error);
  if (error) return Unavailable("cannot copy ", (programs / "keep_session.so").native(), ": ", error.message());
  // SIGQUIT ends PostgreSQL without a checkpoint, because the data is not needed later.
  TERRANE_ASSIGN_OR_RETURN(server->postgres_, Launch(directory, "postgres", "QUIT",
                                                     {"/usr/bin/env", "LD_PRELOAD=" + preloaded.native(), kPostgres,
                                                      "-D", "data", "-c", "listen_addresses=127.0.0.1", "-c",
                                                      StrCat("port=", ports[0]), "-c", "unix_socket_directories="}));
  TERRANE_RETURN_IF_ERROR(AwaitConnection(server->direct_, server->postgres_, directory, "postgres"));

  TERRANE_RETURN_IF_ERROR(
      WriteFileAtomically(directory / "users", StrCat("\"", kUser, "\" \"", server->direct_.password, "\"\n")));
  TERRANE_RETURN_IF_ERROR(WriteFileAtomically(directory / "pgbouncer.ini", PoolerSettings(server->direct_, ports[1])));
  TERRANE_ASSIGN_OR_RETURN(server->pooler_, Launch(directory, "pgbouncer", "TERM", {kPgbouncer, "pgbouncer.ini"}));
  TERRANE_RETURN_IF_ERROR(AwaitConnection(server->pooled_, server->pooler_, directory, "pgbouncer"));
  return server;
}

PostgresServer::~PostgresServer() {
  Stop(pooler_, SIGTERM);
  Stop(postgres_, SIGQUIT);
}

double PostgresServer::PostgresCpuSeconds() const {
  return CpuSecondsWithChildren(postgres_.pid);
}

double PostgresServer::PoolerCpuSeconds() const {
  return UsageOf(pooler_.pid).cpu_seconds;
}

}  // namespace terrane::bench
