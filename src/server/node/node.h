// A node: a proxy and, by its roles, one shard and the metadata service in one process, at one address. What `terrane serve` runs.
//
// The formats of the directories are those of the separate programs.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "metadata/server/server.h"
#include "proxy/server/server.h"
#include "shard/server/server.h"

namespace terrane::node {

struct NodeOptions {
  std::filesystem::path directory;
  std::string listen;     // host:port
  std::string advertise;  // host:port for other nodes; empty: the listening address
  // For an empty directory. One address: a node of the cluster. Several: the peers, among which the node looks for a cluster
  // or waits for `terrane init`. None: it begins a new cluster, unless one calls it.
  std::vector<std::string> join;
  std::string shard;     // with `join`: which shard to hold a replica of; empty: any that needs one
  std::string replaces;  // with `join`: number or address of a node that is gone for good
  // Settings of the roles. The node fills in directories, members and addresses.
  metadata::MetadataServerOptions metadata;
  shard::ShardServerOptions shard_server;
  proxy::ProxyServerOptions proxy;
  rpc::TlsFiles tls;
  bool insecure = false;
  // Starts the process again: for the recovery of a group, and when the node finds that its first start was mistaken.
  std::function<void()> start_again;
  // The cluster never leaves this machine. So an empty node neither waits for nor follows the call of a cluster
  // that has lost it; the program brings it back. And shards do not wait for others to confirm that the disk is no old
  // copy.
  bool on_one_machine = false;
  absl::Status may_found;  // an error is the answer to `terrane init`
  // Gets a text for people, once, when the node has to wait for a cluster.
  std::function<void(const std::string&)> on_waiting;
  MonotonicTime started = Clock::System()->Now();  // of the process

  bool has_peer_list() const { return join.size() > 1; }
};

struct Addresses {
  std::string listen;
  std::string advertise;  // empty: the same
};
// Where the node in `directory` was when it last started. A new node gets the address where the `terrane` command looks.
Addresses FormerAddresses(const std::filesystem::path& directory);

// Thread-safe.
class Node {
 public:
  // Opens the directory and listens. Errors are those of the roles' servers and of PlanJoin.
  static absl::StatusOr<std::unique_ptr<Node>> Start(NodeOptions options);
  virtual ~Node() = default;  // calls Stop()

  virtual std::string address() const = 0;
  // Valid until Stop.
  virtual proxy::ProxyServer* proxy() = 0;
  // What a person should know now, in a few lines.
  virtual std::string Greeting() const = 0;
  // kUnavailable: one of its replicas is not up to date.
  virtual absl::Status Ready() = 0;
  // Lets the next start begin with an empty directory, so that it can join another cluster. kFailedPrecondition: clients have
  // used this one. Start the process again in either case.
  virtual absl::Status AbandonCluster() = 0;
  // As shard::ShardServer::WhileFilesRest.
  virtual absl::Status WhileFilesRest(const std::function<void()>& wait) = 0;
  // Before a planned stop: hands its leaderships on, and continues to serve. Blocks.
  virtual void HandOn() = 0;
  // Hands leadership on, refuses new requests and stops the roles. Blocks. May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::node
