#include "shard/server/server.h"

#include <optional>
#include <span>
#include <utility>

#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/cluster_clock.h"
#include "common/runtime/end_refused.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/metrics.h"
#include "common/runtime/parts.h"
#include "net/rpc/channel.h"
#include "net/rpc/clock_link.h"
#include "raft/replication/log_metrics.h"
#include "raft/replication/planned_stop.h"
#include "raft/replication/transport_switch.h"
#include "shard/jobs/background_checks.h"
#include "shard/jobs/damage_recheck.h"
#include "shard/metadata_link.h"
#include "shard/server/cluster_watch.h"
#include "shard/server/damage_handler.h"
#include "shard/server/group_link.h"
#include "shard/server/local_replica.h"
#include "shard/server/outage_guard.h"
#include "shard/server/rejoin.h"
#include "shard/server/services.h"
#include "shard/server/space_watch.h"
#include "shard/server/transfers.h"
#include "shard/server/upkeep.h"
#include "shard/transaction/other_shards.h"
#include "shard/window_leases.h"

namespace terrane::shard {
namespace {

absl::Status Check(const ShardServerOptions& options) {
  if (options.shard.empty()) return InvalidArgument("the shard has no name (--name s1)");
  if (options.metadata.empty()) {
    return InvalidArgument("no endpoint of the metadata service is given (--metadata host:port,...)");
  }
  if (options.failure_domain.size() > 120) return InvalidArgument("--failure-domain has at most 120 bytes");
  if (options.replica.value() == 0) return InvalidArgument("replicas are counted from 1");
  if (options.listener != nullptr) return absl::OkStatus();
  return rpc::CheckListenAddress(options.listen, options.tls, options.insecure);
}

// Wires the parts of the server, starts them and stops them.
class ShardServerImpl final : public ShardServer {
 public:
  explicit ShardServerImpl(ShardServerOptions options)
      : options_(std::move(options)),
        own_hybrid_(&clock_),
        hybrid_(options_.hybrid_clock != nullptr ? options_.hybrid_clock : &own_hybrid_),
        metadata_endpoints_(options_.metadata, options_.directory / "metadata-nodes"),
        pool_(Channels()),
        peer_pool_(Channels(options_.shard)),
        metadata_(LinkToMetadata()),
        outcome_metadata_(LinkToMetadata()),
        others_(outcome_metadata_.get(), &pool_) {}
  ~ShardServerImpl() override { Stop(); }

  absl::Status Start() { return parts_.Start(); }

  std::string address() const override { return services_.address(); }

  void WithLog(const std::function<void(replication::ReplicatedLog&)>& use) override {
    if (replica_.log() != nullptr) use(*replica_.log());
  }

  absl::Status WhileFilesRest(const std::function<void()>& wait) override { return upkeep_.WhileFilesRest(wait); }

  void SetMetadata(std::vector<std::string> endpoints) override {
    if (!metadata_endpoints_.Learn(std::move(endpoints))) return;
    metadata_->SetEndpoints(metadata_endpoints_.All());
    outcome_metadata_->SetEndpoints(metadata_endpoints_.All());
  }

  void Stop() override {
    const MutexLock lock(stop_mutex_);
    if (std::exchange(stopped_, true)) return;
    damage_.Stop();
    upkeep_.Interrupt();
    WithLog(replication::HandOn);
    parts_.Stop();
    if (options_.peers != nullptr) options_.peers->Remove(options_.shard);
  }

 private:
  // The parts of this server, in the order in which they start.
  std::vector<Parts::Part> AllParts() {
    return {
        {[] { return absl::OkStatus(); },
         [this] {
           executors_.Stop();
           services_.AwaitStop();
         }},
        {[this] { return OpenHost(); }, [this] { replica_.Stop(); }},
        {[this] { return MakeFiles(); }, [this] { transfers_.files()->Stop(); }},
        {[this] { return MakeImports(); }, [this] { transfers_.StopImports(); }},
        {[this] { return WatchSpace(); },
         [this] {
           if (space_peers_) space_peers_->Stop();
           if (space_) space_->Stop();
         }},
        {[this] { return StartChecks(); },
         [this] {
           if (checks_) checks_->Stop();
         }},
        {[this] { return group_.Find(); }, nullptr},
        // A replica without peers that knows its cluster opens its log before it listens, because others learn its
        // address only later. So a directory that belongs to another replica is refused before anything is served.
        {[this] {
           return group_.HasPeers() || group_.cluster().empty() ? absl::OkStatus() : OpenLog(group_.cluster());
         },
         nullptr},
        {[this] { return services_.Listen(group_.transport(), [this] { return watch_.Waiting(); }); },
         [this] { services_.BeginStop(); }},
        {[this] { return LinkClock(); }, [this] { clock_link_.reset(); }},
        {[this] { return group_.HasPeers() ? OpenLog(group_.cluster()) : absl::OkStatus(); }, nullptr},
        {[this] { return WatchCluster(); }, [this] { watch_.Stop(); }},
        {[this] { return GuardAgainstOutages(); }, [this] { guard_.reset(); }},
        {[this] { return StartUpkeep(); },
         [this] {
           metrics_.reset();
           upkeep_.Stop();
           recheck_->Stop();
         }},
    };
  }

  rpc::ChannelOptions Channels(const std::string& shard = "") {
    return {.tls = options_.tls, .hybrid_clock = hybrid_, .listener = options_.listener, .shard = shard};
  }

  // Its calls begin when the host is open.
  std::unique_ptr<MetadataLink> LinkToMetadata() {
    return MetadataLink::Connect(metadata_endpoints_.All(), Channels(), [this] {
      return MetadataLink::Known{.epoch = host().applier().View()->epoch(), .copy_revision = kept_.revision()};
    });
  }

  ShardHost& host() const { return replica_.host(); }

  absl::Status OpenHost() {
    ShardHost::Options options;
    options.clock = &clock_;
    options.before_leading = [this] { clock_.AwaitFirstAnswer(); };
    options.store.on_damage = [this](const absl::Status& why) { return damage_.TakeOver(why); };
    options.history.on_wanted = [this] { watch_.OnHistoryWanted(); };
    options.history.on_crowded = [this] { watch_.OnHistoryCrowded(); };
    options.history.asks_peers = true;
    options.on_serving = [this](Term) { watch_.SendHeartbeat(); };
    options.on_leader_stop = [this](Term) {
      if (ImportManager* imports = transfers_.imports()) imports->LeaderStopped();
    };
    options.provide_files = [this](CopyId copy, std::span<const storage::SegmentFile> files) {
      return transfers_.files()->Provide(copy, files);
    };
    TERRANE_RETURN_IF_ERROR(replica_.OpenHost(std::move(options)));
    Core& core = *host().mutable_core();
    core.leases = &leases_;
    core.ask_metadata = [this] { watch_.AskForOutcomes(); };
    core.report_members = [this] { watch_.SendHeartbeat(); };
    core.list_prepared = [this](const std::string& shard) { return others_.ListPrepared(shard); };
    return absl::OkStatus();
  }

  std::string OwnEndpoint() const {
    for (const replication::Member& member : options_.members) {
      if (member.replica == options_.replica) return member.address;
    }
    return services_.AdvertisedAddress();
  }

  absl::Status MakeFiles() {
    transfers_.MakeFiles(&replica_, [this] { return OwnEndpoint(); });
    return absl::OkStatus();
  }

  absl::Status MakeImports() {
    transfers_.MakeImports(&replica_, &pool_);
    return absl::OkStatus();
  }

  absl::Status WatchSpace() {
    space_peers_ = replica_.ConnectPeers();
    SpaceWatch::Options options;
    options.leads = [this] { return host().proposer().ServingTerm().ok(); };
    options.disk = [this] { return host().store().Disk(); };
    options.others = [this] { return space_peers_->Others(); };
    options.free_bytes = [this](const PeerReplica& peer) { return space_peers_->FreeBytes(peer); };
    options.hand_on = [this](ReplicaId to) { return host().proposer().log()->TransferLeadership(to); };
    space_ = std::make_unique<SpaceWatch>(std::move(options));
    host().mutable_core()->hand_on_for_space = [this](uint64_t needed) { return space_->MayHandOn(needed); };
    return absl::OkStatus();
  }

  absl::Status StartChecks() {
    if (options_.checks.bytes_per_second == 0) return absl::OkStatus();
    checks_ = std::make_unique<BackgroundChecks>(host().mutable_core(), options_.replica, options_.checks,
                                                 replica_.ConnectPeers(),
                                                 [this](const absl::Status& why) { return damage_.TakeOver(why); });
    return absl::OkStatus();
  }

  absl::Status OpenLog(const std::string& cluster) {
    const auto describe_checks = [this](v1::ReplicaCondition* condition) {
      if (checks_) *condition->mutable_file_check() = checks_->Describe();
    };
    TERRANE_RETURN_IF_ERROR(replica_.OpenLog(group_.IdentityIn(cluster), group_.transport(), describe_checks));
    damage_.OnLogOpened();
    return absl::OkStatus();
  }

  // Called at the first start of a directory, when the metadata service has named the cluster.
  void OpenFirstLog(const std::string& cluster) {
    absl::Status status = group_.Remember(cluster);
    if (status.ok()) status = OpenLog(cluster);
    if (!status.ok()) EndRefused("shard", "the log cannot be opened", status);
  }

  // In a node, the proxy has the link.
  absl::Status LinkClock() {
    if (options_.listener != nullptr) return absl::OkStatus();
    clock_link_.emplace(
        rpc::ClockLink::Options{.endpoint = address(), .hybrid = hybrid_, .pool = &pool_, .metadata = [this] {
                                  return metadata_endpoints_.All();
                                }});
    return absl::OkStatus();
  }

  absl::Status WatchCluster() {
    watch_.Start({.server = &options_,
                  .core = &host().core(),
                  .clock = &clock_,
                  .statistics = services_.statistics(),
                  .metadata = metadata_.get(),
                  .outcome_metadata = outcome_metadata_.get(),
                  .others = &others_,
                  .cluster = group_.cluster(),
                  .endpoint = services_.AdvertisedAddress(),
                  .on_cluster = [this](const std::string& told) { OpenFirstLog(told); },
                  .on_metadata = [this](std::vector<std::string> endpoints) { SetMetadata(std::move(endpoints)); }});
    return absl::OkStatus();
  }

  absl::Status GuardAgainstOutages() {
    guard_.emplace(&host().core(), &group_.name(), &metadata_endpoints_, &pool_, &kept_);
    return absl::OkStatus();
  }

  absl::Status StartUpkeep() {
    upkeep_.Start(&host(), transfers_.files(), &watch_.attendance(),
                  {.oplog_age = options_.keep_changes,
                   .oplog_bytes = static_cast<uint64_t>(options_.keep_changes_bytes),
                   .clock_is_sure = [this] { return clock_.Look().IsSure(); },
                   .archived_until = [this] { return watch_.attendance().ArchivedUntil(); }});
    recheck_ = std::make_unique<DamageRecheck>(host().core().store, [this] { return replica_.log(); });
    metrics_.emplace([this](metrics::Page* page) {
      services_.statistics()->WriteMetrics(page);
      if (const auto* log = replica_.log()) replication::WriteLogMetrics(*log, options_.shard, page);
    });
    return absl::OkStatus();
  }

  const ShardServerOptions options_;
  ClusterClock& clock_ = ClusterClock::OfProcess();
  HybridClock own_hybrid_;
  HybridClock* const hybrid_;
  KnownEndpoints metadata_endpoints_;
  KeptMetadata kept_{options_.directory};
  WindowLeases leases_;
  ServiceExecutors executors_;
  rpc::ChannelPool pool_;
  rpc::ChannelPool peer_pool_;  // for the other replicas of this shard
  std::unique_ptr<MetadataLink> metadata_;
  std::unique_ptr<MetadataLink> outcome_metadata_;  // separate, so that heartbeats do not delay it
  OtherShards others_;
  DamageHandler damage_{[this] { return replica_.log(); }};
  GroupLink group_{&options_};
  Transfers transfers_;
  LocalReplica replica_{&options_, hybrid_, &peer_pool_};  // calls the three above, so it is destroyed before them
  std::unique_ptr<BackgroundChecks> checks_;               // null: they are switched off
  std::unique_ptr<DamageRecheck> recheck_;
  std::unique_ptr<PeerReplicas> space_peers_;
  std::unique_ptr<SpaceWatch> space_;
  Services services_{Services::Uses{.options = &options_,
                                    .hybrid = hybrid_,
                                    .executors = &executors_,
                                    .pool = &pool_,
                                    .replica = &replica_,
                                    .transfers = &transfers_,
                                    .cluster = &group_.name(),
                                    .kept = &kept_,
                                    .on_metadata = std::bind_front(&ShardServerImpl::SetMetadata, this)}};
  std::optional<rpc::ClockLink> clock_link_;
  ClusterWatch watch_;
  std::optional<OutageGuard> guard_;
  Upkeep upkeep_;
  std::optional<metrics::Source> metrics_;
  Parts parts_{AllParts()};
  Mutex stop_mutex_;
  bool stopped_ ABSL_GUARDED_BY(stop_mutex_) = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ShardServer>> ShardServer::Start(ShardServerOptions options) {
  TERRANE_RETURN_IF_ERROR(Check(options));
  const auto start = [](ShardServerOptions of_life) -> absl::StatusOr<std::unique_ptr<ShardServer>> {
    auto server = std::make_unique<ShardServerImpl>(std::move(of_life));
    TERRANE_RETURN_IF_ERROR(server->Start());
    return server;
  };
  return StartRejoining(std::move(options), start);
}

}  // namespace terrane::shard
