// A node of the metadata service: the replicated state, and what services and tasks need to use it. The frontends
// (collection_frontend.h, chunk_frontend.h) check and propose changes; the backends carry them out.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/random.h"
#include "common/limits/feature_level.h"
#include "metadata/backup_leases.h"
#include "metadata/catalog/entry_passes.h"
#include "metadata/clock_judge.h"
#include "metadata/epoch_guard.h"
#include "metadata/jobs/running_restores.h"
#include "metadata/nodes/node_registry.h"
#include "metadata/proxy_registry.h"
#include "metadata/shard_registry.h"
#include "metadata/state/command_times.h"
#include "metadata/state/state_machine.h"
#include "metadata/stream_readers.h"
#include "migration/metadata_gateway.h"
#include "migration/shard_gateway.h"
#include "net/rpc/channel.h"
#include "raft/replication/replicated_log.h"

namespace terrane::metadata {

// Turns a command's result into a status with its ErrorDetail.
absl::Status ToStatus(const v1::CommandResult& result);

// Thread-safe.
class Node : public migration::MetadataGateway {
 public:
  struct Options {
    Clock* clock = Clock::System();
    ReplicaId replica{1};
    uint32_t feature_level = kFeatureLevel;    // of this program; other values are for tests
    std::optional<v1::User> first_admin = {};  // of a new cluster
    bool users_like_mongod = false;            // none needs to be an administrator; a new cluster allows SCRAM-SHA-1
    bool balances_new_cluster = false;
    bool expects_shard = false;           // one of this process is about to register
    HybridClock* hybrid_clock = nullptr;  // that calls carry; null: its own
    // Called on the apply thread; the node serves as the leader when it returns. May be null.
    std::function<void()> before_leading = nullptr;
    std::function<void(uint32_t)> on_replaced = nullptr;  // as in EpochGuard
    bool is_for_rebuild = false;                          // its first leader begins no cluster
  };

  // `machine` must outlive this object.
  Node(Options options, MetadataStateMachine* machine);
  ~Node() override;
  // Call it once. The log's threads may already run; functions that need the log wait until it is set.
  void SetLog(replication::ReplicatedLog* log) {
    log_ = log;
    log_.notify_all();
  }
  // Sets the address of this node, because its entry in the list of members may say port 0.
  void SetAddress(std::string address);
  // The nodes of the metadata service. Their addresses also serve the gRPC services.
  std::vector<replication::MemberStatus> Members() const;
  // Tells all proxies the addresses of the nodes.
  void PublishMembers();
  // The gateway for steps on shards. Call it once, before any other function.
  void SetShards(migration::ShardGateway* shards) { shards_ = shards; }

  MetadataStateMachine& machine() { return *machine_; }
  ShardRegistry& registry() { return registry_; }
  const ShardRegistry& registry() const { return registry_; }
  NodeRegistry& node_registry() { return node_registry_; }
  ProxyRegistry& proxies() { return proxies_; }
  const ProxyRegistry& proxies() const { return proxies_; }
  CommandTimes& command_times() { return command_times_; }
  ClockJudge& clock_judge() { return clock_judge_; }
  RunningRestores& restores() { return restores_; }
  EpochGuard& epoch_guard() { return epoch_guard_; }
  EntryPasses& entry_passes() { return entry_passes_; }
  StreamReaders& stream_readers() { return stream_readers_; }
  BackupLeases& backup_leases() { return backup_leases_; }
  const BackupLeases& backup_leases() const { return backup_leases_; }
  migration::ShardGateway& shards() { return *shards_; }
  replication::ReplicatedLog& log() const {
    log_.wait(nullptr);
    return *log_;
  }
  Clock* clock() const { return options_.clock; }
  const Options& options() const { return options_; }

  template <typename Fn>
  auto Read(Fn fn) const {
    return machine_->Read(std::move(fn));
  }

  // ---- blocking: call these on a worker ----
  // Returns OK when this node has applied everything that was acknowledged before the call. kUnavailable with
  // NOT_LEADER: another node leads; the error names it if it is known.
  absl::Status Barrier(MonotonicTime deadline);
  // If this process founds the cluster, waits a moment for its shard. Early clients would find a cluster without any.
  void AwaitFirstShard(MonotonicTime deadline) const;
  // Proposes a command and waits until it is applied. If the command is refused, returns the refusal. Other errors:
  //   kUnavailable with NOT_LEADER       nothing has happened
  //   kUnavailable with OUTCOME_UNKNOWN  the command may still be applied. Repeating it with the same request_id
  //                                      returns the first answer. Without a request_id the code is kAborted
  absl::StatusOr<v1::CommandResult> Commit(v1::MetadataCommand command, MonotonicTime deadline);

  // kUnavailable with NOT_LEADER, unless this node leads and is ready. Cheap, but the node may have been replaced.
  absl::Status CheckLeader() const;
  // kFailedPrecondition: the cluster has a smaller feature level.
  absl::Status CheckLevel(uint32_t level) const;

  // Endpoints of a shard's replicas, the leader first.
  std::vector<std::string> Endpoints(const std::string& shard) const;

  // ---- migration::MetadataGateway ----
  std::vector<v1::Migration> ActiveMigrations() override;
  std::optional<v1::Migration> FindMigration(MigrationId id) override;
  absl::StatusOr<migration::MoveContext> ContextOf(const v1::Migration& record) override;
  std::string Setting(const std::string& name) override;
  void Propose(Term term, v1::MetadataCommand command,
               std::function<void(absl::StatusOr<v1::CommandResult>)> done) override;
  // Held from the check to the commit: alone while a collection is sharded, shared while an index is created. So no sharded
  // collection gets a unique index without its key below feature level 20.
  std::shared_mutex& sharding_mutex() { return sharding_mutex_; }

 private:
  std::shared_mutex sharding_mutex_;
  const Options options_;
  const MonotonicTime started_ = options_.clock->Now();
  MetadataStateMachine* const machine_;
  std::atomic<replication::ReplicatedLog*> log_ = nullptr;
  migration::ShardGateway* shards_ = nullptr;
  ShardRegistry registry_;
  NodeRegistry node_registry_{options_.clock};
  ProxyRegistry proxies_;
  HybridClock own_hybrid_{options_.clock};
  CommandTimes command_times_{options_.hybrid_clock != nullptr ? options_.hybrid_clock : &own_hybrid_};
  ClockJudge clock_judge_{this};
  EpochGuard epoch_guard_{machine_, options_.on_replaced};
  StreamReaders stream_readers_;
  BackupLeases backup_leases_;
  RunningRestores restores_;
  EntryPasses entry_passes_{std::hash<std::string>()(NewUniqueBytes())};
  mutable std::mutex address_mutex_;
  std::string address_;  // empty: use the address in the list of members
};

}  // namespace terrane::metadata
