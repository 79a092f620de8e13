// D/cluster describes the processes of a local cluster. It is text with one line per process, so that people can read
// it:
//
//   format=1 cluster=4f0c.. replicas=3
//   process name=s1-a role=shard shard=s1 replica=1 endpoint=127.0.0.1:12017 pid=4711 started=889120
//   flag role=shard --log-level=debug
//
// A proxy with a port for MongoDB drivers also has mongo=127.0.0.1:12018, and a process with an HTTP port has
// http=127.0.0.1:12019. Older versions ignore these words.
//
// With a network of its own (network_namespaces.h) the cluster has format 2 and one more line:
//
//   network name=3f9a1c subnet=198.18.7.0/24
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "net/rpc/credentials.h"
#include "tools/local_cluster/child_process.h"
#include "tools/local_cluster/network_namespaces.h"

namespace terrane::local_cluster {

enum class Role { kMetadata, kShard, kProxy };
// "metadata", "shard", "proxy".
std::string_view RoleName(Role role);

struct ClusterProcess {
  std::string name;  // "m1", "s1-a", "p1"
  Role role = Role::kProxy;
  std::string shard;                // "s1"; shards only
  uint64_t replica = 0;             // from 1; metadata nodes and shards
  std::string endpoint;             // host:port, kept for restarts
  ProcessId process;                // as last started
  bool join = false;                // shards: this replica was added to an existing group
  std::string mongo_endpoint = {};  // proxies: host:port for MongoDB drivers, kept for restarts; empty: none
  std::string http_endpoint = {};   // the same for metrics and the console
};

struct ClusterNetwork {
  std::string name;
  std::string subnet;

  NetworkNamespaces Namespaces() const { return {name, subnet}; }
};

struct ClusterFile {
  std::string cluster;   // id of the cluster
  std::string programs;  // directory of the programs, if it was given; empty: that of the starting program
  int replicas = 0;      // per shard when the cluster was created; 0: unknown, created by an older version
  std::optional<ClusterNetwork> network;  // with one namespace per process; unset: all on 127.0.0.1
  std::vector<ClusterProcess> processes;
  std::map<Role, std::vector<std::string>> flags;  // in addition to those that every process gets

  ClusterProcess* Find(std::string_view name);
  const ClusterProcess* Find(std::string_view name) const;
  std::vector<std::string> Endpoints(Role role) const;
  // "mongodb://127.0.0.1:12018,127.0.0.1:12019/". Empty if no proxy has a port for MongoDB drivers.
  std::string MongoUri() const;
  // The replicas of a shard. Empty if there is no such shard.
  std::vector<ClusterProcess*> OfShard(std::string_view shard);

  // The PEM files named in `flags`. Clients of the processes need them.
  rpc::TlsFiles Tls() const;
  void SetTls(const rpc::TlsFiles& tls);

  // `replicas`, or for a cluster of an older version the most likely value, from the replicas that its shards have.
  int ReplicasOfNewShard() const;

  // kNotFound: there is no cluster in `directory`. kDataLoss: the file is damaged. kFailedPrecondition: a newer version
  // has written it.
  static absl::StatusOr<ClusterFile> Load(const std::filesystem::path& directory);
  // Atomic.
  absl::Status Save(const std::filesystem::path& directory) const;
  static void Remove(const std::filesystem::path& directory);
};

}  // namespace terrane::local_cluster
