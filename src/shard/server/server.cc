#include "shard/server/server.h"

#include <grpcpp/impl/service_type.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <mutex>
#include <shared_mutex>
#include <sstream>
#include <thread>
#include <utility>

#include "cluster/health/process_reports.h"
#include "common/base/directories.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/limits/expiry_schedule.h"
#include "common/runtime/cluster_clock.h"
#include "common/runtime/end_refused.h"
#include "common/runtime/executor.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/logging.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/parts.h"
#include "common/runtime/periodic.h"
#include "common/runtime/process.h"
#include "migration/transfer/export_service.h"
#include "migration/transfer/file_service.h"
#include "migration/transfer/import_manager.h"
#include "migration/transfer/segment_files.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/rpc/channel.h"
#include "net/rpc/clock_link.h"
#include "net/rpc/distances.h"
#include "net/rpc/machine_condition.h"
#include "net/rpc/server.h"
#include "raft/replication/file_system.h"
#include "raft/replication/grpc_transport.h"
#include "raft/replication/log_metrics.h"
#include "raft/replication/planned_stop.h"
#include "raft/replication/state_mark.h"
#include "raft/replication/transport_switch.h"
#include "shard/jobs/background_checks.h"
#include "shard/jobs/compactor.h"
#include "shard/jobs/damage_recheck.h"
#include "shard/jobs/expiry.h"
#include "shard/jobs/history_keeper.h"
#include "shard/jobs/imports.h"
#include "shard/jobs/index_builder.h"
#include "shard/jobs/outcome_watch.h"
#include "shard/jobs/retention.h"
#include "shard/jobs/splitter.h"
#include "shard/metadata_link.h"
#include "shard/server/admin_service.h"
#include "shard/server/attendance.h"
#include "shard/server/backup_jobs_service.h"
#include "shard/server/backup_service.h"
#include "shard/server/change_service.h"
#include "shard/server/document_service.h"
#include "shard/server/move_service.h"
#include "shard/server/rejoin.h"
#include "shard/server/replica_changes.h"
#include "shard/server/shard_host.h"
#include "shard/server/slow_requests.h"
#include "shard/server/space_watch.h"
#include "shard/server/statistics.h"
#include "shard/server/transaction_service.h"
#include "shard/transaction/doubt_watch.h"
#include "shard/transaction/transaction_path.h"
#include "shard/write/write_brake.h"
#include "storage/disk_watch.h"
#include "storage/store_disk.h"
#include "storage/table_files.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kGrace{1};
constexpr std::chrono::seconds kExpiryPerRound{2};
constexpr std::chrono::seconds kRetentionInterval{5};
constexpr std::chrono::seconds kCutOff{2};  // without contact to its leader for this long, a follower serves no targets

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

class ShardServerImpl final : public ShardServer {
 public:
  explicit ShardServerImpl(ShardServerOptions options)
      : options_(std::move(options)),
        own_hybrid_(&clock_),
        hybrid_(options_.hybrid_clock != nullptr ? options_.hybrid_clock : &own_hybrid_),
        metadata_endpoints_(options_.metadata, options_.directory / "metadata-nodes"),
        pool_(Channels()),
        peer_pool_(Channels(options_.shard)),
        metadata_(MetadataLink::Connect(metadata_endpoints_.All(), Channels())),
        outcome_metadata_(MetadataLink::Connect(metadata_endpoints_.All(), Channels())),
        others_(outcome_metadata_.get(), &pool_) {}
  ~ShardServerImpl() override { Stop(); }

  absl::Status Start() { return parts_.Start(); }

  std::string address() const override { return server_->address(); }

  void WithLog(const std::function<void(replication::ReplicatedLog&)>& use) override {
    if (host_ && host_->proposer().log() != nullptr) use(*host_->proposer().log());
  }

  absl::Status WhileFilesRest(const std::function<void()>& wait) override {
    ++rests_;
    const std::lock_guard lock(upkeep_mutex_);
    absl::Status status = host_->store().WhileFilesRest(wait);
    --rests_;
    return status;
  }

  void SetMetadata(std::vector<std::string> endpoints) override {
    if (!metadata_endpoints_.Learn(std::move(endpoints))) return;
    metadata_->SetEndpoints(metadata_endpoints_.All());
    outcome_metadata_->SetEndpoints(metadata_endpoints_.All());
  }

  void Stop() override {
    std::lock_guard lock(stop_mutex_);
    if (std::exchange(stopped_, true)) return;
    {
      std::lock_guard damage(damage_mutex_);
      ending_ = true;
    }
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
           steps_.Stop();
           slow_.Stop();
           changes_.Stop();
           backup_jobs_.Stop();
           if (refuse_.joinable()) refuse_.join();
         }},
        {[this] { return OpenHost(); },
         [this] {
           if (host_) host_->Stop();
         }},
        {[this] { return MakeFiles(); }, [this] { files_->Stop(); }},
        {[this] { return MakeImports(); }, [this] { imports_->Stop(); }},
        {[this] { return WatchSpace(); },
         [this] {
           if (space_peers_) space_peers_->Stop();
           if (space_) space_->Stop();
         }},
        {[this] { return StartChecks(); },
         [this] {
           if (checks_) checks_->Stop();
         }},
        {[this] { return FindGroup(); }, nullptr},
        // A replica without peers that knows its cluster opens its log before it listens, because others learn its
        // address only later. So a directory that belongs to another replica is refused before anything is served.
        {[this] { return grouped_ || cluster_.empty() ? absl::OkStatus() : OpenLog(cluster_); }, nullptr},
        // Requests that wait for the log are answered when the log stops. So the server shuts down on a thread of its
        // own while the other parts stop.
        {[this] { return Listen(); },
         [this] {
           if (server_) refuse_ = std::thread([this] { server_->Shutdown(kGrace); });
           host_->core().applier->recent_changes().Stop();
           if (exports_) exports_->Stop();
           files_->Stop();  // the builder may wait for a file that no peer sends
           if (indexes_) indexes_->Stop();
         }},
        {[this] { return LinkClock(); }, [this] { clock_link_.reset(); }},
        {[this] { return grouped_ ? OpenLog(cluster_) : absl::OkStatus(); }, nullptr},
        {[this] { return WatchMetadata(); },
         [this] {
           attendance_->Stop();
           outcomes_->Stop();
           others_.Cancel();
           doubts_->Stop();
           history_keeper_->Stop();
         }},
        {[this] { return StartUpkeep(); },
         [this] {
           metrics_.reset();
           retention_loop_->Stop();
           compaction_loop_->Stop();
           brake_loop_->Stop();
           recheck_->Stop();
         }},
    };
  }

  rpc::ChannelOptions Channels(const std::string& shard = "") {
    return {.tls = options_.tls, .hybrid_clock = hybrid_, .listener = options_.listener, .shard = shard};
  }

  std::filesystem::path ClusterFile() const { return options_.directory / "cluster"; }

  // Returns the cluster's id, from the options or as the metadata service named it at an earlier start. "": not known
  // yet.
  absl::StatusOr<std::string> KnownCluster() const {
    if (!options_.cluster.empty()) return options_.cluster;
    std::ifstream file(ClusterFile());
    std::string cluster;
    file >> cluster;
    return cluster;
  }

  // Finds out the cluster and whether there are peers, and makes the transport to them.
  absl::Status FindGroup() {
    TERRANE_ASSIGN_OR_RETURN(cluster_, KnownCluster());
    grouped_ = options_.members.size() > 1 || options_.join;
    if (cluster_.empty()) {
      return grouped_ ? InvalidArgument("a group of several replicas needs --cluster") : absl::OkStatus();
    }
    transport_ = replication::MakeGrpcTransport(
        {.identity = IdentityIn(cluster_),
         .members = options_.members,
         .tls = options_.tls,
         .feature_level = options_.feature_level,
         .checkpoint_bytes_per_second = static_cast<uint64_t>(options_.checkpoint_bytes_per_second),
         .peers = options_.peers,
         .start_again = options_.start_alone});
    return absl::OkStatus();
  }

  replication::Identity IdentityIn(const std::string& cluster) const {
    return {.cluster = cluster, .group = options_.shard, .replica = options_.replica};
  }

  std::string LeaderEndpoint() const {
    const replication::ReplicatedLog* log = host_ ? host_->proposer().log() : nullptr;
    if (log == nullptr) return "";
    for (const replication::MemberStatus& member : log->Members()) {
      if (member.leads && member.replica != options_.replica) return member.address;
    }
    return "";
  }

  absl::Status OpenHost() {
    TERRANE_RETURN_IF_ERROR(MakeDirectories(options_.directory));
    ShardHost::Options host;
    host.shard = options_.shard;
    host.store.directory = options_.directory / "store";
    host.store.format = static_cast<uint32_t>(options_.storage_format);
    host.store.block_cache_bytes = options_.store_memory.cache_bytes;
    host.store.write_buffer_bytes = options_.store_memory.write_buffer_bytes;
    host.store.cores = CoresForThisProcess();
    host.store.disk_reserve_bytes = static_cast<uint64_t>(options_.disk_reserve_bytes);
    if (options_.disk_faults) host.store.faults = storage::MakeDiskFaultStoreDisk(options_.disk_faults);
    host.store.watch = disk_watch_;
    host.store.on_damage = [this](const absl::Status& why) { return TakeOverDamage(why); };
    host.clock = &clock_;
    host.hybrid = hybrid_;
    host.before_leading = [this] { clock_.AwaitFirstAnswer(); };
    host.snapshot_lifetime = options_.keep_snapshots;
    host.history.most_bytes = static_cast<size_t>(options_.history_bytes);
    host.history.on_wanted = [this] {
      if (HistoryKeeper* keeper = running_history_keeper_.load()) keeper->OnWanted();
    };
    host.history.on_crowded = [this] {
      if (HistoryKeeper* keeper = running_history_keeper_.load()) keeper->OnCrowded();
    };
    host.feature_level = options_.feature_level;
    host.leader_endpoint = [this] { return LeaderEndpoint(); };
    host.on_serving = [this](Term) {
      if (Attendance* attendance = running_attendance_.load()) attendance->Poke();
    };
    host.on_leader_stop = [this](Term) {
      if (imports_) imports_->LeaderStopped();
    };
    host.provide_files = [this](CopyId copy, std::span<const storage::SegmentFile> files) {
      return files_->Provide(copy, files);
    };
    absl::StatusOr<std::unique_ptr<ShardHost>> opened = ShardHost::Open(std::move(host));
    if (!opened.ok()) return replication::OfTheState(opened.status());
    host_ = *std::move(opened);
    host_->proposer().SetAdmitted(false);
    host_->mutable_core()->ask_metadata = [this] {
      if (OutcomeWatch* outcomes = running_outcomes_.load()) outcomes->Poke();
    };
    host_->mutable_core()->report_members = [this] {
      if (Attendance* attendance = running_attendance_.load()) attendance->Poke();
    };
    host_->mutable_core()->list_prepared = [this](const std::string& shard) { return others_.ListPrepared(shard); };
    return absl::OkStatus();
  }

  // The other replicas of this shard, by the current configuration.
  std::vector<PeerReplica> Others() const {
    std::vector<PeerReplica> others;
    const replication::ReplicatedLog* log = host_->proposer().log();
    if (log == nullptr) {
      for (const replication::Member& member : options_.members) others.push_back({member.replica, member.address});
    } else {
      for (const replication::MemberStatus& member : log->Members()) {
        others.push_back({member.replica, member.address, member.voter});
      }
    }
    std::erase_if(others, [this](const PeerReplica& peer) { return peer.replica == options_.replica; });
    return others;
  }

  // Returns OK if targets of moves should read from this replica, because it follows a leader.
  absl::Status Follows() const {
    const replication::ReplicatedLog* log = host_->proposer().log();
    if (log == nullptr) return Unavailable("this replica has just started");
    // This passes by itself too: another replica may lead soon, or the target learns that this one leads.
    if (log->Leader().is_leader) return Unavailable("this replica leads");
    const std::optional<MonotonicTime> heard = log->LeaderContact();
    if (heard && Clock::System()->Now() - *heard < kCutOff) return absl::OkStatus();
    return Unavailable("this replica has not heard from its leader recently");
  }
  Position Committed() const {
    const replication::ReplicatedLog* log = host_->proposer().log();
    return log == nullptr ? Position(0) : log->Committed();
  }

  std::string OwnEndpoint() const {
    for (const replication::Member& member : options_.members) {
      if (member.replica == options_.replica) return member.address;
    }
    return options_.advertise.empty() ? server_->address() : options_.advertise;
  }

  absl::Status MakeFiles() {
    SegmentFiles::Options options;
    options.store = &host_->store();
    options.peers = MakeGrpcPeerReplicas(&peer_pool_, [this] { return Others(); });
    options.endpoint = [this] { return OwnEndpoint(); };
    options.ownership = [this] { return host_->applier().View(); };
    options.log_first = [this] {
      const replication::ReplicatedLog* log = host_->proposer().log();
      return log == nullptr ? Position(0) : log->Statistics().first;
    };
    options.hand_on = [this] {
      replication::ReplicatedLog* log = host_->proposer().log();
      if (log == nullptr || !log->Leader().is_leader) return;
      log->TransferLeadership().IgnoreError();  // SegmentFiles calls this again
    };
    options.is_pending = [this](std::string_view name) { return host_->applier().pending_segments().Needs(name); };
    options.build_has_ended = [this](CopyId copy, Position build) {
      return NeedsNoMoreFiles(*host_->store().View(), copy, build).value_or(false);
    };
    options.applied_term = [this] { return host_->applier().applied_term(); };
    options.distance_of = rpc::KnownDistance;
    files_ = std::make_unique<SegmentFiles>(std::move(options));
    return absl::OkStatus();
  }

  absl::Status MakeImports() {
    ImportManager::Options options = ImportOptions(&host_->core(), &pool_);
    options.host.hold = [this](const MoveRef& move, CopyId copy, std::span<const storage::SegmentFile> files,
                               const std::function<bool()>& cancelled) {
      return files_->HoldOnMajority(move, copy, files, cancelled);
    };
    options.host.peers = [this] { return MakeGrpcPeerReplicas(&peer_pool_, [this] { return Others(); }); };
    pacer_ = std::make_unique<Pacer>(&host_->core().counts->paced_us, [this] { return HealthOf(host_->core()); });
    options.host.pacer = host_->mutable_core()->pacer = pacer_.get();
    options.host.replay = std::bind_front(&ReadPath::Replay, &host_->reads());
    options.host.shard = options_.shard;
    options.host.take_over_locks = std::bind_front(&TransactionPath::TakeOverLocks, host_->core().transactions);
    imports_ = std::make_unique<ImportManager>(std::move(options));
    return absl::OkStatus();
  }

  absl::Status WatchSpace() {
    space_peers_ = MakeGrpcPeerReplicas(&peer_pool_, [this] { return Others(); });
    SpaceWatch::Options options;
    options.leads = [this] { return host_->proposer().ServingTerm().ok(); };
    options.disk = [this] { return host_->store().Disk(); };
    options.others = [this] { return space_peers_->Others(); };
    options.free_bytes = [this](const PeerReplica& peer) { return space_peers_->FreeBytes(peer); };
    options.hand_on = [this](ReplicaId to) { return host_->proposer().log()->TransferLeadership(to); };
    space_ = std::make_unique<SpaceWatch>(std::move(options));
    host_->mutable_core()->hand_on_for_space = [this](uint64_t needed) { return space_->MayHandOn(needed); };
    return absl::OkStatus();
  }

  absl::Status StartChecks() {
    if (options_.checks.bytes_per_second == 0) return absl::OkStatus();
    checks_ = std::make_unique<BackgroundChecks>(host_->mutable_core(), options_.replica, options_.checks,
                                                 MakeGrpcPeerReplicas(&peer_pool_, [this] { return Others(); }),
                                                 [this](const absl::Status& why) { return TakeOverDamage(why); });
    return absl::OkStatus();
  }

  absl::Status OpenLog(const std::string& cluster) {
    replication::ReplicatedLog::Options log;
    log.directory = options_.directory / "raft";
    log.identity = IdentityIn(cluster);
    log.members = options_.members;
    if (options_.listener != nullptr) log.address = options_.advertise;  // the settings of a node name only itself
    log.join = options_.join;
    log.on_rejoin = options_.on_rejoin;
    log.why_set_aside = options_.damage;
    log.set_aside = {options_.directory / "raft.damaged", options_.directory / "store.damaged"};
    log.keep_for_members_bytes = static_cast<uint64_t>(options_.keep_log_bytes);
    log.disk_reserve_bytes = static_cast<uint64_t>(options_.disk_reserve_bytes);
    // Each cut of the log flushes the store, and fewer flushes save compactions. But a flush must fit into the buffers, and
    // into the reserve of a full disk.
    const uint64_t reserve = host_->store().Disk().value_or(storage::DiskUsage()).reserve_bytes;
    log.keep_bytes = std::max(log.keep_bytes, std::min(2 * options_.store_memory.write_buffer_bytes, reserve / 4));
    if (log.members.empty()) {
      log.members.push_back({options_.replica, options_.advertise.empty() ? options_.listen : options_.advertise});
    }
    log.feature_level = options_.feature_level;
    log.timeouts = options_.timeouts;
    log.clock = options_.raft_clock;
    log.check_file = storage::CheckFileOfCheckpoint;
    log.transport = transport_.get();
    log.describe = [this](v1::ReplicaCondition* condition) {
      rpc::DescribeMachine(hybrid_, condition);
      condition->set_region(options_.region);
      condition->set_store_wait_ms(disk_watch_->Wait().count());
      if (checks_) *condition->mutable_file_check() = checks_->Describe();
    };
    if (options_.disk_faults) {
      faulty_files_ = replication::MakeDiskFaultFileSystem(replication::FileSystem::System(), options_.disk_faults);
      log.file_system = faulty_files_.get();
    }
    TERRANE_RETURN_IF_ERROR(host_->OpenLog(std::move(log)));
    // In a group with several voters, the peers recognize an outdated directory. The only voter must first ask the
    // metadata service (trap T51).
    const Membership membership = MembersOf(*host_->proposer().log());
    if (!IsOnlyVoter(membership, options_.replica)) host_->proposer().SetAdmitted(true);
    absl::Status met;
    {
      std::lock_guard lock(damage_mutex_);
      log_opened_ = true;
      met = std::exchange(met_early_, absl::OkStatus());
    }
    if (!met.ok() && !TakeOverDamage(met))
      EndRefused("shard", "the store is damaged, and no other replica has its data", met);
    return absl::OkStatus();
  }

  // Handles damage that the store finds while running (storage::StoreOptions::on_damage). If another voter has the
  // data, this replica fetches it. Returns false if there is none. Called on any thread.
  bool TakeOverDamage(const absl::Status& why) {
    {
      std::lock_guard lock(damage_mutex_);
      if (ending_) return true;
      if (!log_opened_) {
        // Only the log knows the other members. OpenLog continues with this damage.
        met_early_.Update(why);
        return true;
      }
    }
    return host_->proposer().log()->StateIsDamaged(why);
  }

  // For data that differs from the others' although it is sound. It is set aside, because it may be the right one.
  bool StartAgainFromPeers(const absl::Status& why) {
    if (std::ranges::none_of(Others(), &PeerReplica::voter)) return false;
    options_.on_rejoin(why);
    return true;
  }

  absl::Status Listen() {
    statistics_ = std::make_unique<StatisticsCollector>(&host_->core(), options_.store_memory);
    splitter_ = std::make_unique<Splitter>(&host_->core());
    exports_ =
        ExportService::Make({.store = &host_->store(),
                             .ownership = [this] { return host_->applier().View(); },
                             .follows = [this] { return Follows(); },
                             .committed = [this] { return Committed(); },
                             .add_locks = std::bind_front(&TransactionPath::HandOverLocks, host_->core().transactions),
                             .pacer = pacer_.get(),
                             .samples = &host_->core().counts->samples,
                             .replay = std::bind_front(&ReadPath::Replay, &host_->reads())});
    services_.push_back(MakeDocumentService(&host_->core(), &host_->reads(), &host_->writes()));
    AddDocumentMethods(&host_->core(), &host_->reads(), &host_->writes(), &methods_);
    if (options_.listener == nullptr) loops_ = std::make_unique<frames::Loops>("shard-loop", rpc::LoopsOfServer());
    IndexStepOptions builds;
    builds.sort.memory = std::min<size_t>(builds.sort.memory, options_.store_memory.write_buffer_bytes);
    indexes_ = std::make_unique<IndexBuilder>(&host_->core(), builds,
                                              std::bind_front(&SegmentFiles::HoldOnMajority, files_.get(), MoveRef()));
    services_.push_back(
        MakeMoveService(&host_->core(), splitter_.get(), imports_.get(), &steps_, &slow_, indexes_.get(), &pool_));
    services_.push_back(MakeAdminService(
        &host_->core(), statistics_.get(), &steps_, &slow_, [this] { return exports_->Counters(); },
        [this] {
          Attendance* attendance = running_attendance_.load();
          return attendance == nullptr ? std::string() : attendance->Waiting();
        },
        [this](const absl::Status& why) { return StartAgainFromPeers(why); }));
    services_.push_back(MakeBackupService(&host_->core(), &slow_));
    services_.push_back(MakeShardBackupJobsService(
        &host_->core(), std::bind_front(&SegmentFiles::HoldOnMajority, files_.get(), MoveRef()), &backup_jobs_));
    services_.push_back(MakeChangeService(&host_->core(), &changes_));
    services_.push_back(MakeTransactionService(&host_->core()));
    services_.push_back(MakeFileService(files_.get()));
    if (options_.listener == nullptr) services_.push_back(health::MakeProcessReportService());
    std::vector<grpc::Service*> services;
    for (const auto& service : services_) services.push_back(service.get());
    services.push_back(exports_->service());
    if (transport_ && transport_->service() != nullptr) services.push_back(transport_->service());
    TERRANE_ASSIGN_OR_RETURN(
        server_, rpc::Server::Start({.address = options_.listen,
                                     .tls = options_.tls,
                                     .insecure = options_.insecure,
                                     .introduction = "this is a replica of shard " + options_.shard + "; ask a proxy",
                                     .hybrid_clock = hybrid_,
                                     .methods = &methods_,
                                     .loops = loops_.get(),
                                     .listener = options_.listener,
                                     .gate = options_.listener == nullptr ? &slow_requests_ : nullptr,
                                     .shard = [this] { return options_.shard; }},
                                    services));
    return absl::OkStatus();
  }

  // In a node, the proxy has the link.
  absl::Status LinkClock() {
    if (options_.listener != nullptr) return absl::OkStatus();
    clock_link_.emplace(
        rpc::ClockLink::Options{.endpoint = server_->address(), .hybrid = hybrid_, .pool = &pool_, .metadata = [this] {
                                  return metadata_endpoints_.All();
                                }});
    return absl::OkStatus();
  }

  // Starts to register with the metadata service, and to ask it how switches have ended.
  absl::Status WatchMetadata() {
    Attendance::Options options;
    options.endpoint = options_.advertise.empty() ? server_->address() : options_.advertise;
    options.registration.set_cluster(cluster_);
    options.registration.set_shard(options_.shard);
    options.registration.set_replica_id(options_.replica.value());
    options.registration.set_failure_domain(options_.failure_domain);
    options.replica = options_.replica;
    options.cluster_clock = &clock_;
    if (options_.join) {
      // The group's leader reports the new replica once it has added it.
    } else if (options_.members.size() > 1) {
      for (const replication::Member& member : options_.members) AddReplica(member.replica, member.address, &options);
    } else {
      AddReplica(options_.replica, options.endpoint, &options);
    }
    options.on_cluster = [this](const std::string& told) { OpenFirstLog(told); };
    options.on_admitted = [this] { host_->proposer().SetAdmitted(true); };
    options.on_metadata = [this](std::vector<std::string> endpoints) { SetMetadata(std::move(endpoints)); };
    options.on_refused = [this](const absl::Status& why) {
      if (options_.on_refused && options_.on_refused(why)) return;
      EndRefused("shard", "the metadata service refuses this replica", why);
    };
    options.on_removed = [this](const absl::Status& why) {
      if (options_.on_refused && options_.on_refused(why)) return;
      if (options_.listener == nullptr) EndRefused("shard", "this replica stops serving", why);
      // The node's proxy finishes the requests of its clients first.
      LogError("shard", "this node stops", {{"status", why}});
      kill(getpid(), SIGTERM);
    };
    outcomes_ = std::make_unique<OutcomeWatch>(&host_->core(), outcome_metadata_.get());
    running_outcomes_ = outcomes_.get();
    doubts_ = std::make_unique<DoubtWatch>(&host_->core(), &others_);
    history_keeper_ = std::make_unique<HistoryKeeper>(&host_->core(), &others_);
    running_history_keeper_ = history_keeper_.get();
    attendance_ = std::make_unique<Attendance>(&host_->core(), metadata_.get(), statistics_.get(), std::move(options));
    running_attendance_ = attendance_.get();
    return absl::OkStatus();
  }

  absl::Status StartUpkeep() {
    retention_ = std::make_unique<Retention>(
        &host_->core(), RetentionOptions{.oplog_age = options_.keep_changes,
                                         .oplog_bytes = static_cast<uint64_t>(options_.keep_changes_bytes),
                                         .clock_is_sure = [this] { return clock_.Look().IsSure(); }});
    expiry_ = std::make_unique<Expiry>(&host_->core(), &host_->writes());
    const auto compactor = std::make_shared<Compactor>(&host_->core(), [this] { return UpkeepPauses(); });
    compaction_loop_ = std::make_unique<Periodic>(Compactor::kInterval, [this, compactor] {
      if (const std::shared_lock lock(upkeep_mutex_, std::try_to_lock); lock && !UpkeepPauses()) compactor->Run();
    });
    brake_loop_ = std::make_unique<Periodic>(WriteBrake::kInterval, [this] {
      host_->core().brake->Update(host_->store().Statistics(), Clock::System()->Now());
    });
    retention_loop_ = std::make_unique<Periodic>(ExpirySchedule::kShortestPause, [this] {
      const std::shared_lock lock(upkeep_mutex_, std::try_to_lock);
      if (!lock) return;
      ExpireDocuments();
      if (Clock::System()->Now() < trimmed_at_ + kRetentionInterval) return;
      for (bool has_more = true; has_more && !UpkeepPauses();) {
        retention_->TrimOplog();
        has_more = ExpireRetries();
        ExpireDocuments();
        files_->Tidy();
        host_->applier().kept_views().Expire();
      }
      trimmed_at_ = Clock::System()->Now();
    });
    recheck_ = std::make_unique<DamageRecheck>(host_->core().store, [this] { return host_->proposer().log(); });
    metrics_.emplace([this](metrics::Page* page) {
      statistics_->WriteMetrics(page);
      if (const auto* log = host_->proposer().log()) replication::WriteLogMetrics(*log, options_.shard, page);
    });
    return absl::OkStatus();
  }

  // Takes several steps, but not so many that the other work of its thread waits long. True: there is more to do.
  bool ExpireRetries() {
    const MonotonicTime end = Clock::System()->Now() + kExpiryPerRound;
    do {
      const std::optional<WallTime> now = attendance_->TrustedWall();
      if (!now || attendance_->WritesAreLocked()) return false;
      retention_->ExpireRetries(*now);
    } while (retention_->HasMoreToExpire() && Clock::System()->Now() < end && !UpkeepPauses());
    return retention_->HasMoreToExpire();
  }
  void ExpireDocuments() {
    const ExpirySchedule& schedule = ExpirySchedule::OfProcess();
    if (!schedule.enabled || Clock::System()->Now() < expired_at_ + schedule.pause.load()) return;
    if (const std::optional<WallTime> now = attendance_->TrustedWall())
      expiry_->Run(*now, [this] { return UpkeepPauses() || attendance_->WritesAreLocked(); });
    expired_at_ = Clock::System()->Now();
  }
  bool UpkeepPauses() { return rests_ > 0 || Ending(); }
  bool Ending() {
    std::lock_guard lock(damage_mutex_);
    return ending_;
  }

  static void AddReplica(ReplicaId replica, const std::string& endpoint, Attendance::Options* options) {
    v1::ShardReplica* added = options->registration.add_replicas();
    added->set_replica_id(replica.value());
    added->set_endpoint(endpoint);
  }

  // Called at the first start of a directory, when the metadata service has named the cluster.
  void OpenFirstLog(const std::string& cluster) {
    absl::Status status = WriteFileDurably(ClusterFile(), cluster + "\n");
    if (status.ok()) status = OpenLog(cluster);
    if (!status.ok()) EndRefused("shard", "the log cannot be opened", status);
  }

  const ShardServerOptions options_;
  ClusterClock& clock_ = ClusterClock::OfProcess();
  HybridClock own_hybrid_;
  HybridClock* const hybrid_;
  KnownEndpoints metadata_endpoints_;
  Executor steps_{"shard-step", ThreadsForBackground()};  // short calls, and steps of moves that wait for a log entry
  Executor slow_{"shard-slow", ThreadsForBackground()};   // splits and audits of whole chunks, and changes of replicas
  Executor changes_{"changes", ThreadsForBackground()};
  Executor backup_jobs_{"backup-job", kMostJobsOfAReplica};
  rpc::ChannelPool pool_;
  rpc::ChannelPool peer_pool_;  // for the other replicas of this shard
  std::unique_ptr<MetadataLink> metadata_;
  std::unique_ptr<MetadataLink> outcome_metadata_;  // separate, so that heartbeats do not delay it
  OtherShards others_;
  std::unique_ptr<replication::GrpcTransport> transport_;
  std::unique_ptr<SegmentFiles> files_;
  std::unique_ptr<Pacer> pacer_;
  std::unique_ptr<ImportManager> imports_;
  std::unique_ptr<replication::FileSystem> faulty_files_;  // for the log, if there are disk_faults
  const std::shared_ptr<storage::DiskWatch> disk_watch_ = std::make_shared<storage::DiskWatch>();
  std::unique_ptr<ShardHost> host_;
  std::unique_ptr<BackgroundChecks> checks_;  // null: they are switched off
  std::unique_ptr<DamageRecheck> recheck_;
  std::unique_ptr<PeerReplicas> space_peers_;
  std::unique_ptr<SpaceWatch> space_;  // uses host_
  std::unique_ptr<StatisticsCollector> statistics_;
  std::unique_ptr<Splitter> splitter_;
  std::unique_ptr<IndexBuilder> indexes_;
  std::unique_ptr<ExportService> exports_;
  std::vector<std::unique_ptr<grpc::Service>> services_;
  frames::Methods methods_;
  SlowRequests slow_requests_{options_.slow_request};
  std::unique_ptr<frames::Loops> loops_;  // null: those of the common server
  std::unique_ptr<rpc::Server> server_;
  std::optional<rpc::ClockLink> clock_link_;
  std::unique_ptr<OutcomeWatch> outcomes_;
  std::unique_ptr<DoubtWatch> doubts_;
  std::unique_ptr<HistoryKeeper> history_keeper_;
  std::unique_ptr<Attendance> attendance_;
  // Null until these objects exist. The apply thread and requests use them, and both may run earlier.
  std::atomic<Attendance*> running_attendance_{nullptr};
  std::atomic<OutcomeWatch*> running_outcomes_{nullptr};
  std::atomic<HistoryKeeper*> running_history_keeper_{nullptr};
  std::unique_ptr<Retention> retention_;
  std::unique_ptr<Expiry> expiry_;
  MonotonicTime trimmed_at_{0};  // only retention_loop_ uses these two
  MonotonicTime expired_at_{0};
  std::shared_mutex upkeep_mutex_;  // shared by the runs of the next two
  std::atomic<int> rests_{0};       // calls of WhileFilesRest, which takes it alone
  std::unique_ptr<Periodic> retention_loop_;
  std::unique_ptr<Periodic> compaction_loop_;
  std::unique_ptr<Periodic> brake_loop_;
  std::optional<metrics::Source> metrics_;
  std::string cluster_;   // "" if it was not known at this start
  bool grouped_ = false;  // the options name other replicas; only for the order of the start
  std::thread refuse_;    // shuts the server down while the log answers waiting requests
  Parts parts_{AllParts()};
  std::mutex stop_mutex_;
  bool stopped_ = false;
  std::mutex damage_mutex_;
  bool log_opened_ = false;  // so it can name the members; guarded by damage_mutex_, like the next two
  bool ending_ = false;      // Stop was called
  absl::Status met_early_;   // damage that the store found before the log was open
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
