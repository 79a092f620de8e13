// Finds the cluster for a command and connects to it.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "cluster/access/passwords.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/local_cluster/health.h"
#include "tools/prompt.h"

namespace terrane::tools {
namespace {
using local_cluster::CheckHealth;

// A proxy that is only restarting is back after this time. --deadline overrides it.
constexpr std::chrono::milliseconds kAbsentPatience(500);

// Where `terrane serve` listens unless told otherwise.
constexpr char kServeAddress[] = "127.0.0.1:7420";
constexpr std::chrono::milliseconds kLookForServe(1000);
constexpr std::chrono::milliseconds kBetweenTries(20);

// Returns the option, or else the environment variable.
std::string OptionOr(const std::string& option, const char* variable) {
  const char* const value = option.empty() ? getenv(variable) : nullptr;
  return value == nullptr ? option : value;
}

// A node that is just starting answers within this time.
bool FindsServe(const rpc::TlsFiles& tls) {
  const auto limit = std::chrono::steady_clock::now() + kLookForServe;
  while (!CheckHealth(kServeAddress, kLookForServe, tls).ok()) {
    if (std::chrono::steady_clock::now() >= limit) return false;
    std::this_thread::sleep_for(kBetweenTries);
  }
  return true;
}

// Whether `terrane serve` has used the directory, and `terrane cluster start` does not use it now.
bool IsNode(const std::filesystem::path& directory) {
  if (!std::filesystem::exists(directory / "node")) return false;
  const auto cluster = LocalCluster::Open(directory);
  if (!cluster.ok()) return true;
  const std::vector<ProcessInfo> processes = (*cluster)->Processes();
  return std::all_of(processes.begin(), processes.end(),
                     [](const ProcessInfo& info) { return info.state == ProcessState::kStopped; });
}

absl::StatusOr<std::string> AddressOfNode(const std::filesystem::path& directory) {
  absl::StatusOr<std::string> address = ReadWholeFile(directory / "endpoint");
  if (!address.ok()) {
    return FailedPrecondition("the node in ", directory.native(), " is not running. Start it: terrane serve --dir ",
                              directory.native());
  }
  if (address->ends_with('\n')) address->pop_back();
  return address;
}

void SetTls(const rpc::TlsFiles& tls, client::Options* options) {
  options->tls_ca_file = tls.ca;
  options->tls_certificate_file = tls.certificate;
  options->tls_key_file = tls.key;
}

absl::StatusOr<std::string> ReadPassword(const Cli& cli, const std::string& user) {
  if (const std::string file = OptionOr(cli.password_file, "TERRANE_PASSWORD_FILE"); !file.empty())
    return access::ReadPasswordFile(file);
  if (const std::string given = OptionOr("", "TERRANE_PASSWORD"); !given.empty()) return access::PreparePassword(given);
  const std::optional<std::string> typed = AskSecret(StrCat("Password of ", user, ": "));
  if (typed) return access::PreparePassword(*typed);
  return InvalidArgument(
      "the password of ", user,
      " is missing, and there is no terminal to ask at. Give --password-file FILE, or set TERRANE_PASSWORD");
}

}  // namespace

void AddConnectionOptions(Command& root, Cli& cli) {
  root.Add("--proxy", &cli.proxy, "Proxies of the cluster; if one fails, another is used [TERRANE_PROXY]")
      .Type("HOST:PORT,...");
  root.Add("--dir", &cli.directory, "Directory of a node or a local cluster on this machine").Type("DIR");
  root.Add("--tls-ca", &cli.tls.ca, "PEM file with the trusted authorities [TERRANE_TLS_CA]").Type("FILE");
  root.Add("--tls-certificate", &cli.tls.certificate,
           "PEM file with the client's certificate [TERRANE_TLS_CERTIFICATE]")
      .Type("FILE");
  root.Add("--tls-key", &cli.tls.key, "PEM file with its key [TERRANE_TLS_KEY]").Type("FILE");
  root.Add("--user", &cli.user, "Log in as this user; the command asks for the password [TERRANE_USER]").Type("NAME");
  root.Add("--password-file", &cli.password_file, "File with the password [TERRANE_PASSWORD_FILE, TERRANE_PASSWORD]")
      .Type("FILE");
}

rpc::TlsFiles Cli::Tls() const {
  return {.certificate = OptionOr(tls.certificate, "TERRANE_TLS_CERTIFICATE"),
          .key = OptionOr(tls.key, "TERRANE_TLS_KEY"),
          .ca = OptionOr(tls.ca, "TERRANE_TLS_CA")};
}

absl::StatusOr<std::unique_ptr<LocalCluster>> Cli::OpenCluster() const {
  if (directory.empty()) return InvalidArgument("--dir is missing: the directory of a local cluster");
  return LocalCluster::Open(directory);
}

absl::StatusOr<std::unique_ptr<client::Client>> Cli::Connect() const {
  TERRANE_ASSIGN_OR_RETURN(client::Options options, ClientOptions());
  return client::Client::Connect(std::move(options));
}

absl::StatusOr<client::Options> Cli::ClientOptions() const {
  client::Options options;
  options.deadline = Deadline();
  options.user = OptionOr(user, "TERRANE_USER");
  if (options.user.empty() && !password_file.empty()) return InvalidArgument("--password-file needs --user NAME");
  if (!options.user.empty() && !password) {
    TERRANE_ASSIGN_OR_RETURN(password, ReadPassword(*this, options.user));
  }
  options.password = password.value_or("");
  if (proxy.empty() && !directory.empty() && IsNode(directory)) {
    TERRANE_ASSIGN_OR_RETURN(options.proxies.emplace_back(), AddressOfNode(directory));
    SetTls(Tls(), &options);
    return options;
  }
  if (proxy.empty() && !directory.empty()) {
    TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, OpenCluster());
    bool running = false;
    for (const ProcessInfo& info : cluster->Processes()) {
      if (info.process.role == Role::kProxy) running = running || info.state != ProcessState::kStopped;
    }
    if (!running) {
      return FailedPrecondition("the cluster in ", directory,
                                " has no running proxy. Start it: terrane cluster start --dir ", directory);
    }
    options.proxies = cluster->ProxyEndpoints();
    SetTls(tls.empty() ? cluster->Tls() : tls, &options);
    return options;
  }
  std::string proxies = OptionOr(proxy, "TERRANE_PROXY");
  if (proxies.empty() && (!awaits_health || FindsServe(Tls()))) proxies = kServeAddress;
  if (proxies.empty()) {
    return InvalidArgument(
        "which cluster? Give --proxy HOST:PORT, set TERRANE_PROXY, or give the --dir of a local cluster. No terrane "
        "serve answers at ",
        kServeAddress);
  }
  options.proxies = {proxies};
  SetTls(Tls(), &options);
  if (!deadline) options.absent_patience = kAbsentPatience;
  return options;
}

}  // namespace terrane::tools
