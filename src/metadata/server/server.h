// A node of the metadata service as a server: what terrane-meta runs. The leader also runs the coordinator of moves.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/hybrid_clock.h"
#include "net/rpc/credentials.h"
#include "raft/replication/replicated_log.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::replication {
class TransportSwitch;
}
namespace terrane::rpc {
class SharedListener;
}

namespace terrane::metadata {

struct MetadataServerOptions {
  std::filesystem::path directory;     // for its data; created if missing
  std::string listen = "127.0.0.1:0";  // port 0: any free port
  std::string advertise;               // host:port for other processes; empty: the listening address
  std::string cluster;                 // id of the cluster; empty: the first leader chooses one
  ReplicaId replica{1};
  std::vector<replication::Member> members;  // of the group, including this one; empty: only this one
  // This node joins an existing group if its directory is empty (replication/replicated_log.h).
  bool join = false;
  uint32_t feature_level = kFeatureLevel;  // of this program; other values are for tests
  std::optional<v1::User> first_admin;     // the user with which a new cluster begins
  bool users_like_mongod = false;          // as in Node::Options
  bool balances_new_cluster = false;       // a new cluster begins with the balancer on
  bool expects_shard = false;              // as in Node::Options
  std::string damage;                      // for which Start has set the data aside
  rpc::TlsFiles tls;
  bool insecure = false;  // allows listening on other than loopback addresses without TLS
  replication::Timeouts timeouts;
  // In a process with several roles: its common server, and what passes on messages for several groups. Null: this node
  // has its own address.
  rpc::SharedListener* listener = nullptr;
  HybridClock* hybrid_clock = nullptr;  // of the calls of that server
  replication::TransportSwitch* peers = nullptr;
  // Shards have their data on the same disk, so that an old copy of the disk contains both. The only replica of a shard
  // then serves only after all others have confirmed that this disk is no old copy (old_disk.h).
  bool shares_disk = false;
  // The directory is unusable, but the group continues. It was marked (replication/unusable.h), so the next start begins
  // again from the peers. The function must have this server stopped and started again, on another thread or with the process. Null: the process ends.
  std::function<void()> start_again;
  // Starts the process again, for a group that an operator lets continue from this node. Null: that is refused.
  std::function<void()> start_alone;
  // The shards follow a rebuilt service of this epoch. The function must have this server stopped, on another thread. Null: the
  // process ends.
  std::function<void(uint32_t)> on_replaced;
  // It founds a group with this state (metadata/rebuild/rebuild.h). The directory must be empty.
  std::optional<v1::MetadataState> rebuilt;
};

// Thread-safe.
class MetadataServer {
 public:
  // Opens the directory and listens. From then on the gRPC health service says SERVING, on leaders and followers.
  // Errors:
  //   kInvalidArgument     an option is wrong
  //   kUnavailable         the address is in use
  //   kFailedPrecondition  the directory is in use, belongs to another node, or has a newer format; the message says
  //                        which
  //   kDataLoss            the directory is damaged; the message names file and place
  static absl::StatusOr<std::unique_ptr<MetadataServer>> Start(MetadataServerOptions options);
  virtual ~MetadataServer() = default;  // calls Stop()

  // The host:port on which it listens.
  virtual std::string address() const = 0;
  virtual replication::ReplicatedLog& log() = 0;
  // Whether the service has no other node.
  virtual bool IsAlone() const = 0;
  // The process knows of a service with this epoch. If that replaces this one, `on_replaced` follows. Does not block.
  virtual void NoteEpoch(uint32_t epoch) = 0;
  // False only if no client has ever created a collection or a user. It stops, so that none can do so afterwards.
  virtual bool StopAndAskIfUsed() = 0;
  // Transfers the leadership, refuses new requests and stops the log. Blocks. May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::metadata
