// A replica of a shard as a server: what terrane-shard runs.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/limits/transaction_limits.h"
#include "common/runtime/store_memory.h"
#include "net/rpc/credentials.h"
#include "raft/replication/replicated_log.h"
#include "shard/jobs/check_pace.h"

namespace terrane {
class DiskFaults;
namespace replication {
class TransportSwitch;
}
namespace rpc {
class SharedListener;
}
}  // namespace terrane

namespace terrane::shard {

struct ShardServerOptions {
  std::filesystem::path directory;     // for its data; created if missing
  std::string listen = "127.0.0.1:0";  // port 0: any free port
  std::string advertise;               // host:port for other processes; empty: the listening address
  // Id of the cluster; empty: the metadata service names it at the first registration.
  std::string cluster;
  std::string shard;  // "s1"
  ReplicaId replica{1};
  std::vector<replication::Member> members;  // of the group, including this one; empty: only this one
  // This replica joins an existing group if its directory is empty (replication/replicated_log.h).
  bool join = false;
  std::vector<std::string> metadata;       // endpoints of terrane-meta; at least one. The shard learns of others
  uint32_t feature_level = kFeatureLevel;  // of this program; other values are for tests
  rpc::TlsFiles tls;
  bool insecure = false;  // allows listening on other than loopback addresses without TLS
  replication::Timeouts timeouts;
  // Writes are refused if there is less free space than this. 0: the default of storage::StoreOptions.
  int64_t disk_reserve_bytes = 0;
  StoreMemory store_memory;
  // Limit for all checkpoints that this replica sends to others, per second. 0: no limit.
  int64_t checkpoint_bytes_per_second = 64 << 20;
  int64_t keep_log_bytes = 0;  // for a member that lacks entries; 0: a tenth of the disk
  CheckSettings checks;
  int64_t history_bytes = 64 << 20;  // for old versions of documents, which snapshots read
  std::chrono::milliseconds keep_snapshots = kUsualSnapshotLifetime;
  // The oplog keeps changes for this time, unless they need more bytes.
  std::chrono::milliseconds keep_changes{std::chrono::hours(1)};
  int64_t keep_changes_bytes = 1 << 30;
  int64_t storage_format = 1;  // of a new directory
  std::string failure_domain;  // such as a rack; empty: unknown
  std::string region;
  // For tests and benchmarks: makes the disk of log and store fail by rules. Null: no faults.
  std::shared_ptr<DiskFaults> disk_faults;
  // For tests: the clock for leases and elections. Must outlive the server.
  Clock* raft_clock = Clock::System();
  // In a process with several roles: its common server and the clock of its calls, and what passes on messages for
  // several groups. Null: this replica has its own address.
  rpc::SharedListener* listener = nullptr;
  HybridClock* hybrid_clock = nullptr;
  replication::TransportSwitch* peers = nullptr;
  // Starts the process again, for a group that an operator lets continue from this replica. Null: that is refused.
  std::function<void()> start_alone;
  std::chrono::milliseconds slow_request{100};  // requests that take longer are logged; 0: none
  // Called when the metadata service has refused this replica, or its shard is removed. The replica serves no more. The
  // process ends, unless the function returns true.
  std::function<bool(const absl::Status&)> on_refused;
  // Called in a group of several replicas when this directory is unusable but the group continues (set by rejoin.h).
  std::function<void(const absl::Status&)> on_rejoin;
  std::string damage;  // for which the data was set aside just now (set by rejoin.h)
  // While running, a failing disk ends the process with exit code 70 (replication/replicated_log.h). So does damage
  // that a write or compaction finds, if there is no other voter.
};

// Thread-safe.
class ShardServer {
 public:
  // Opens the directory and listens. When it returns, the server serves requests, and the gRPC health service says
  // SERVING. It registers with the metadata service in the background. Errors:
  //   kInvalidArgument     an option is wrong
  //   kUnavailable         the address is in use
  //   kFailedPrecondition  the directory is in use, belongs to another replica, or has a newer format; the message
  //                        says which
  //   kDataLoss            the directory is damaged; the message names file and place. A replica with peers starts
  //                        again from them instead (rejoin.h)
  static absl::StatusOr<std::unique_ptr<ShardServer>> Start(ShardServerOptions options);
  virtual ~ShardServer() = default;  // calls Stop()

  // The host:port on which it listens.
  virtual std::string address() const = 0;
  // Runs `use` with the log, unless that is not open at present. The log stays open until `use` returns.
  virtual void WithLog(const std::function<void(replication::ReplicatedLog&)>& use) = 0;
  // Runs `wait` while this replica neither expires nor compacts anything, and its store changes no file. The caller must keep
  // writes, moves and index builds away, and let `wait` return before Stop.
  virtual absl::Status WhileFilesRest(const std::function<void()>& wait) = 0;
  // The metadata service has these addresses now.
  virtual void SetMetadata(std::vector<std::string> endpoints) = 0;
  // Refuses new requests, gives running ones up to a second to end, and stops the log. Blocks. May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::shard
