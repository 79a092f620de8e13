// A cluster of real processes in one directory. All of them are on 127.0.0.1, or each has its own network namespace:
//
//   D/cluster                   what it consists of (cluster_file.h)
//   D/m1 m2 m3                  metadata nodes
//   D/s1-a s1-b s2-a            replicas of shards
//   D/p1                        proxies
//   D/s3.removed                keeps the name of a removed shard taken
//   D/<process>/log             its log
//   D/<process>/stdout          its output
//   D/<process>/endpoint, pid   written by the process
//   D/<process>/data            its data
//
// Endpoints are chosen once and kept, so that restarted processes are found again. `terrane cluster`, the demo, the
// bench and the tests use this class.
//
// Thread-safe. Only one process at a time changes D/cluster, because it locks the directory. All operations block.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/rpc/credentials.h"
#include "tools/local_cluster/cluster_file.h"

namespace terrane::local_cluster {

struct LocalClusterOptions {
  std::filesystem::path directory;  // created if missing
  int shards = 2;
  int replicas = 1;  // of each shard: 1, 3 or 5
  int metadata = 1;  // 1, 3 or 5
  int proxies = 1;
  // Gives each process its own network namespace (network_namespaces.h), so that its cable can be pulled. Only used
  // when the cluster is created.
  bool netns = false;
  // Gives a port for MongoDB drivers to each proxy that is started and has none. The port is kept for restarts.
  bool mongo = false;
  bool balancer = false;  // a new cluster begins with the balancer on
  bool http = false;  // the same for every process, and a port for its metrics; proxies also serve the console there
  std::string log_level = "info";
  // PEM files of all processes and of their clients. The certificate is for 127.0.0.1. Only used when the cluster is
  // created.
  rpc::TlsFiles tls;
  // Further flags for all processes of a role ("--election-min=100ms"). Kept for restarts.
  std::map<Role, std::vector<std::string>> flags;

  // For tests: further flags for single processes, by name. Not kept.
  std::map<std::string, std::vector<std::string>> process_flags;
  // For tests: returns the endpoint at which `from` reaches `to`, if it is not to.endpoint (--address-map). Called at
  // each start of `from`. Not kept. Cannot be combined with netns.
  std::function<std::string(const ClusterProcess& from, const ClusterProcess& to)> route;

  // The processes end with this object and with this process, even if it crashes. Otherwise they outlive it.
  bool tied = false;
  std::filesystem::path programs;  // directory of terrane-shard and the others; empty: that of this program
  std::chrono::milliseconds ready_timeout{30'000};
  std::function<bool()> interrupted = [] { return false; };  // called while Start and AddShard wait
};

struct ProcessInfo {
  ClusterProcess process;
  ProcessState state = ProcessState::kStopped;
  std::filesystem::path directory;
};

class LocalCluster {
 public:
  // Starts the cluster in the directory, and creates it if there is none. `shards`, `replicas`, `metadata`, `proxies`,
  // `netns`, `tls` and `flags` are only used when it is created. Returns when every process is healthy and every shard
  // has registered with its leader. Processes that already run stay as they are. After an error, stops the processes
  // that it has started, and leaves only the logs of a new cluster.
  //   kInvalidArgument     an option is wrong
  //   kFailedPrecondition  the directory contains something else, or network namespaces are not permitted; says what is
  //                        missing
  //   kUnavailable         a process ended while it was starting; repeats its last message
  //   kCancelled           interrupted; the next start continues a new cluster
  //   kDeadlineExceeded    not ready in time; names the process that is not
  static absl::StatusOr<std::unique_ptr<LocalCluster>> Start(LocalClusterOptions options);
  // Opens the cluster in the directory, whether it runs or not. kNotFound: there is none.
  static absl::StatusOr<std::unique_ptr<LocalCluster>> Open(const std::filesystem::path& directory);
  // Stops everything if the cluster is tied.
  ~LocalCluster();

  const std::filesystem::path& directory() const { return options_.directory; }
  std::vector<ProcessInfo> Processes() const;
  std::vector<std::string> ProxyEndpoints() const;
  // The connection string for MongoDB drivers. Empty: no proxy has a port for them.
  std::string MongoUri() const;
  // The PEM files that a client needs. Empty: no TLS.
  rpc::TlsFiles Tls() const;
  // nullopt: the processes have no network of their own.
  std::optional<ClusterNetwork> Network() const;
  // kNotFound names the processes that exist.
  absl::StatusOr<ProcessInfo> Process(std::string_view name) const;

  // Sends SIGTERM to all processes, proxies first. Returns when they have ended and their network is removed. Processes
  // that do not end within 10 s are killed; returns their number.
  absl::StatusOr<int> Stop();
  // The same for one process.
  absl::StatusOr<int> StopProcess(std::string_view name);
  // Sends SIGKILL and returns when the process has ended.
  absl::Status Kill(std::string_view name);
  // Send SIGSTOP and SIGCONT. kFailedPrecondition: the process is not running.
  absl::Status Pause(std::string_view name);
  absl::Status Resume(std::string_view name);
  // Pulls the cable between a process and all others, including clients. Connections stay open, but no data passes. The
  // cable stays unplugged when the process restarts, so the process does not become healthy. kFailedPrecondition: the
  // cluster has no network of its own.
  absl::Status Unplug(std::string_view name);
  absl::Status Plug(std::string_view name);
  // Starts the process if it does not run. Returns when it is healthy.
  absl::Status StartProcess(std::string_view name);
  // Stops and starts the process.
  absl::Status Restart(std::string_view name);
  // Starts a new shard with empty directories. It has 1, 3 or 5 replicas; by default as many as the first shards.
  // Returns its name when it has registered and has a leader. kCancelled: interrupted; the shard continues to start.
  absl::StatusOr<std::string> AddShard(std::optional<int> replicas = std::nullopt);
  // Starts a new replica of a shard with an empty directory. Returns when it is healthy. The replica then waits to be
  // added (client::Client::ChangeReplica). kNotFound: there is no such shard. A replica that does not start is removed
  // from the cluster.
  absl::StatusOr<ProcessInfo> AddReplica(std::string_view shard);
  // Stops a replica that has left its group and removes it from the cluster. Its directory stays. Returns 1 if it was
  // killed.
  absl::StatusOr<int> ForgetReplica(std::string_view name);
  // The same for all replicas of a shard that was removed. Its name is not used again.
  absl::Status ForgetShard(std::string_view shard);

 private:
  class Spawner;
  explicit LocalCluster(LocalClusterOptions options);

  std::filesystem::path DirectoryOf(const ClusterProcess& process) const { return options_.directory / process.name; }
  std::vector<std::string> CommandOf(const ClusterFile& file, const ClusterProcess& process) const;
  // These three need the lock on the directory. They do not wait until the started processes are ready.
  absl::StatusOr<ClusterFile> NewCluster() const;
  absl::Status Launch(const ClusterFile& file, ClusterProcess* process);
  // Creates what is missing of the cluster's network. Does nothing if the cluster has none.
  static absl::Status MakeNetwork(const ClusterFile& file);
  absl::Status SetCable(std::string_view name, bool plugged) const;
  // Removes the network if no process runs. Takes the lock itself.
  absl::Status RemoveIdleNetwork() const;
  // Sends SIGTERM to all, and later SIGKILL. Returns how many were killed. Does not take the lock.
  int End(const std::vector<ClusterProcess>& processes) const;

  absl::Status StartAll();
  // Waits until all processes answer health checks or one has ended.
  absl::Status AwaitHealthy(const std::vector<ClusterProcess>& processes) const;
  // Waits until a proxy reports a leader for every shard in `file`.
  absl::Status AwaitServing(const ClusterFile& file) const;
  absl::Status NotInterrupted() const;
  absl::Status EndedAtStart(const ClusterProcess& process) const;

  LocalClusterOptions options_;
  std::unique_ptr<Spawner> spawner_;
};

}  // namespace terrane::local_cluster
