// What the main functions of terrane-meta, terrane-shard and terrane-proxy share: common flags, the process's directory
// with `pid` and `endpoint`, waiting for a signal, and exit codes.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "common/runtime/command_line.h"
#include "common/runtime/process.h"
#include "net/rpc/credentials.h"
#include "net/web/http.h"
#include "raft/replication/replicated_log.h"

namespace terrane::server {

// Settings of every process. docs/reference/settings.md describes them.
struct CommonSettings {
  std::string directory;
  std::string listen = "127.0.0.1:0";
  std::string listen_default;  // for --help, if `listen` is empty
  std::string log_level = "info";
  std::string log_file;
  std::string region;
  std::string old_libraries;  // a directory; empty: none
  rpc::TlsFiles tls;
  std::string tls_peers;  // see rpc::PeerBindings
  bool insecure = false;
  std::vector<std::string> address_map;  // "host:port=host:port"
  std::string http_listen;               // empty: `http_usual`, if it is free
  std::string http_usual = "off";
  std::vector<std::string> http_names;
  std::chrono::milliseconds stop_grace{5000};
  std::chrono::milliseconds test_clock_offset{0};
  std::string test_clock_jump;             // a file in `directory` (common/clock_jump.h); empty: none
  bool names_client_certificates = false;  // tls-auth-clients is given
  bool names_tls_mode = false;
  bool needs_certificate_or_login = false;  // see ProxyServerOptions
  bool rotates_log_by_signal = false;       // SIGUSR1

  void Define(CommandLine* line);
  // For a process with a proxy or a shard.
  void DefineRegion(CommandLine* line);
  // For a process with a proxy, after the settings are read. If its certificate says what it is for, its peers are known by
  // theirs. Then clients with a password need no certificate, unless tls-auth-clients says so.
  void AllowLoginsWithoutCertificate();
};

// Defines the times of heartbeats and elections.
void DefineTimeouts(CommandLine* line, replication::Timeouts* timeouts);
// kInvalidArgument: they do not fit together.
absl::Status CheckTimeouts(const replication::Timeouts& timeouts);
// Defines --test-feature-level.
void DefineFeatureLevel(CommandLine* line, int64_t* level);

// Settings of a member of a Raft group.
struct GroupSettings {
  std::string advertise;
  std::string cluster;
  int64_t replica = 1;
  std::vector<std::string> members;  // "1=host:port"
  replication::Timeouts timeouts;
  int64_t feature_level = kFeatureLevel;  // of this program; other values are for tests

  void Define(CommandLine* line);
  // kInvalidArgument: an entry has another form, a number occurs twice, this replica is missing, or the times do not
  // fit together.
  absl::StatusOr<std::vector<replication::Member>> Members() const;
  // Fills in `advertise` if it is empty: with this replica's address in `members`, or, if it listens on all interfaces,
  // with an address that others can reach (server/advertise.h). `metadata` are the nodes that this replica connects to.
  // May replace port 0 in `listen`.
  absl::Status ChooseAdvertised(const std::vector<std::string>& metadata, CommonSettings* common);
};

// kInvalidArgument: an endpoint is not of the form host:port. The message names the setting.
absl::Status CheckEndpoints(std::string_view setting, const std::vector<std::string>& endpoints);

// Serve owns it and calls `stop` when the process ends.
struct RunningServer {
  std::string address;
  std::function<void()> stop;
  std::string greeting;             // for standard output; empty: none
  web::Handler console;             // null: the HTTP port has only metrics
  std::function<bool()> has_users;  // set with `console`
  std::string advertised;           // host:port at which others reach the process; may be empty
  // Makes the console's running requests end soon. Null: there is no console.
  std::function<void()> interrupt;
  // For /ready: each says why the process should get no clients, or not let others stop.
  std::vector<std::function<absl::Status()>> readiness;
  // Run in this order before `stop`, while the process still serves. They may block until the time that they get.
  std::vector<std::function<void(MonotonicTime)>> before_stop;
  std::function<void()> on_serving;  // when the start has succeeded; may be null
};

// Prints the text, and tells the parent process that this one is ready. Serve calls it if needed.
void AnnounceStart(const std::string& text);

// Runs a process and returns its exit code. Creates and locks its directory, starts the log, calls `start`, writes
// `pid` and `endpoint`, waits for a signal, and stops; after StopSignal::kRestart it starts again. An error is written to the log and, as one line `error:
// ...`, to standard error. `check` may refuse the settings before any port is opened.
int Serve(const std::string& program, const CommonSettings& settings,
          const std::function<absl::StatusOr<RunningServer>()>& start,
          const std::function<absl::Status()>& check = nullptr);

}  // namespace terrane::server
