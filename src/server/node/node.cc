#include "server/node/node.h"

#include <unistd.h>

#include <atomic>
#include <future>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "common/base/endpoint.h"
#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/base/polling.h"
#include "common/base/status.h"
#include "common/runtime/call_counter.h"
#include "common/runtime/end_refused.h"
#include "common/runtime/executor.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "metadata/rebuild/rebuild.h"
#include "metadata/state/node_records.h"
#include "net/frames/sockets.h"
#include "net/rpc/shared_listener.h"
#include "net/rpc/status.h"
#include "raft/replication/planned_stop.h"
#include "raft/replication/transport_switch.h"
#include "server/node/address_exchange.h"
#include "server/node/enter_groups.h"
#include "server/node/identify.h"
#include "server/node/join_plan.h"
#include "server/node/node_agent.h"
#include "server/node/node_file.h"
#include "server/node/replacement_task.h"
#include "server/node/role_services.h"
#include "server/node/roles.h"

namespace terrane::node {
namespace {

constexpr std::chrono::milliseconds kGrace(1000);
constexpr std::chrono::milliseconds kForRequests(800);
constexpr std::chrono::milliseconds kShardStarts(3000);
constexpr std::chrono::milliseconds kBetweenLooks(20);
constexpr char kUsualAddress[] = "127.0.0.1:7420";  // where the `terrane` command looks
constexpr char kNameCharacters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
constexpr size_t kNameLength = 64;
constexpr size_t kDomainLength = 120;

class NodeImpl final : public Node {
 public:
  explicit NodeImpl(NodeOptions options) : options_(std::move(options)) {}
  ~NodeImpl() override { Stop(); }

  absl::Status Start() {
    const std::string address = options_.advertise.empty() ? options_.listen : options_.advertise;
    if (absl::IsNotFound(NodeFile::Load(options_.directory).status())) TERRANE_RETURN_IF_ERROR(CheckSettings());
    if (options_.shard_server.failure_domain.size() > kDomainLength)
      return InvalidArgument("--failure-domain has at most ", kDomainLength, " bytes");
    TERRANE_ASSIGN_OR_RETURN(file_, Identify(options_, address));
    if (file_.address != address) LogInfo("node", "has a new address", {{"former", file_.address}, {"now", address}});
    file_.SetAddress(address);
    file_.listen = options_.listen;
    TERRANE_RETURN_IF_ERROR(file_.Save(options_.directory));
    const bool joins = !file_.metadata_members.empty() || !file_.shard_members.empty();
    if (!file_.member && joins) TERRANE_RETURN_IF_ERROR(EnterCluster());
    stored_ = std::make_unique<StoredNodeFile>(options_.directory, file_);
    begins_shard_ = !file_.member && !file_.IsFounder() && !file_.shard.empty() && file_.shard_members.empty();
    TERRANE_RETURN_IF_ERROR(StartRoles());
    addresses_->Start();
    agent_ = std::make_unique<NodeAgent>(file_, stored_.get(), heartbeats_.get(), addresses_.get(), [this] {
      return Later([this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) { ChangeRoles(); });
    });
    TERRANE_RETURN_IF_ERROR(AwaitCluster());
    begins_shard_ = false;
    listener_->SetServing(true);
    if (!file_.member && file_.replaces == 0) TERRANE_RETURN_IF_ERROR(BecomeMember());
    started_ = true;
    if (file_.replaces == 0) return absl::OkStatus();
    const auto done = [this] {
      if (absl::Status saved = BecomeMember(); !saved.ok()) {
        LogWarn("node", "cannot note that the other node is removed; removes it again at the next start",
                {{"status", saved}});
      }
    };
    replacing_ = std::make_unique<ReplacementTask>(file_, Access(OtherNodes(), options_.tls), done);
    return absl::OkStatus();
  }

  std::string address() const override { return listener_->listens(); }

  proxy::ProxyServer* proxy() override { return proxy_.get(); }

  std::string Greeting() const override {
    const bool everywhere = HostOf(options_.listen) != "127.0.0.1" && HostOf(options_.listen) != "localhost";
    std::string text = StrCat("node ", file_.number, " of cluster ", file_.cluster, " serves at ", file_.address,
                              "\n  data    ", options_.directory.native(), "\n  try     terrane status",
                              file_.address == kUsualAddress ? "" : " --proxy " + file_.address, "\n");
    if (stored_->Get().shard.empty())
      text += "  spare   it serves clients, and gets a shard when the cluster needs it\n";
    if (everywhere)
      StrAppend(&text, "  grow    terrane serve --dir DIR --listen HOST:PORT --join ", file_.address, "\n");
    return text;
  }

  absl::Status Ready() override {
    const NodeFile file = stored_->Get();
    int missing = (file.shard.empty() ? 0 : 1) + (file.metadata_folder.empty() ? 0 : 1);
    absl::Status status;
    ForEachLog([&](const std::string& shard, const replication::ReplicatedLog& log) {
      --missing;
      status.Update(
          Annotate(replication::CheckUpToDate(log), shard.empty() ? "the metadata service" : "shard " + shard));
    });
    return status.ok() && missing > 0 ? Unavailable("one of its roles is starting") : status;
  }

  absl::Status AbandonCluster() override {
    const MutexLock lock(change_mutex_);
    AssumeRolesStay();
    if (!metadata_ || !metadata_->IsAlone() || metadata_->StopAndAskIfUsed())
      return FailedPrecondition("it has had data, users or other nodes; start it with an empty directory");
    return stored_->Change([](NodeFile* file) { file->claim = NodeFile::Claim::kUnused; });
  }

  absl::Status WhileFilesRest(const std::function<void()>& wait) override {
    const ReaderLock lock(roles_mutex_);
    if (shard_) return shard_->WhileFilesRest(wait);
    wait();
    return absl::OkStatus();
  }

  void HandOn() override {
    agent_->AnnounceStop();
    listener_->SetServing(false);
    ForEachLog([](const std::string&, replication::ReplicatedLog& log) { replication::HandOn(log); });
  }

  void Stop() override {
    MutexLock lock(stop_mutex_);
    if (MutexLock changing(change_mutex_); std::exchange(stopped_, true)) return;
    changes_.Stop();
    replacing_.reset();
    agent_.reset();
    if (addresses_) addresses_->Stop();
    // New requests are refused from here on. Those of clients get some time, because they need the other roles.
    std::thread refuse([this] {
      if (listener_) listener_->Shutdown(kGrace);
    });
    requests_.AwaitNone(kForRequests);
    if (proxy_) proxy_->Interrupt();
    StopShardAndMetadata();
    refuse.join();
    if (proxy_) proxy_->Stop();
    if (listener_) listener_->ShutdownInside();
    // Only now no handler uses them any more.
    proxy_.reset();
    const WriterLock roles(roles_mutex_);
    shard_.reset();
    metadata_.reset();
  }

 private:
  // Lets the holder of change_mutex_ read the roles.
  void AssumeRolesStay() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) ABSL_ASSERT_SHARED_LOCK(roles_mutex_) {}

  // Needs no lock, because no role changes once `stopped_` is set.
  void StopShardAndMetadata() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (shard_) shard_->Stop();
    if (metadata_) metadata_->Stop();
  }

  // `shard` is empty for the metadata service.
  void ForEachLog(const std::function<void(const std::string& shard, replication::ReplicatedLog&)>& use) {
    const ReaderLock lock(roles_mutex_);
    if (shard_) {
      shard_->WithLog([&](replication::ReplicatedLog& log)
                          ABSL_SHARED_LOCKS_REQUIRED(roles_mutex_) { use(shard_name_, log); });
    }
    if (metadata_) use("", metadata_->log());
  }

  // The node listens only when its first roles have opened their directories.
  absl::Status StartRoles() {
    const MutexLock lock(change_mutex_);
    MakeListener();
    // New directories take many syncs, so they are made side by side. Otherwise a refused one must leave the other alone.
    const bool is_new = options_.on_one_machine && !file_.member;
    std::future<absl::Status> shard = std::async(is_new ? std::launch::async : std::launch::deferred, [this] {
      return file_.shard.empty() ? absl::OkStatus() : StartShard(file_);
    });
    if (!file_.metadata_folder.empty()) TERRANE_RETURN_IF_ERROR(StartMetadata(file_));
    TERRANE_RETURN_IF_ERROR(shard.get());
    // Last, because its pauses between attempts to get routes grow until the node listens.
    TERRANE_RETURN_IF_ERROR(StartProxy());
    return listener_->Start();
  }

  // Runs one change of the roles after the other, under change_mutex_, and none once the node stops.
  std::future<void> Later(std::function<void()> change) {
    const auto task = std::make_shared<std::packaged_task<void()>>([this, change = std::move(change)] {
      const MutexLock lock(change_mutex_);
      if (!stopped_) change();
    });
    std::future<void> done = task->get_future();
    (void)changes_.Post([task] { (*task)(); });
    return done;
  }

  template <typename Role>
  void StopRole(std::unique_ptr<Role>* role) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
    WriterLock lock(roles_mutex_);
    const std::unique_ptr<Role> leaving = std::move(*role);
    lock.unlock();
    if (leaving) leaving->Stop();
  }

  // The stored file already has the new roles, so a start after a crash completes the change.
  void ChangeRoles() ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
    AssumeRolesStay();
    const NodeFile file = stored_->Get();
    LogInfo("node", "takes other roles",
            {{"shard", file.shard}, {"metadata", file.metadata_folder.empty() ? "no" : "yes"}});
    const std::vector<std::string> discarded = file.DiscardedFolders();
    if (std::ranges::count(discarded, shard_folder_) > 0) StopRole(&shard_);
    if (file.metadata_folder.empty() || std::ranges::count(discarded, file.metadata_folder) > 0) StopRole(&metadata_);
    absl::Status status = RemoveFrom(options_.directory, discarded);
    // Before a new role uses a folder of the same name.
    if (status.ok()) status = stored_->Change([](NodeFile* stored) { stored->discarded.clear(); });
    if (status.ok() && !file.metadata_folder.empty() && !metadata_) status = StartMetadata(file);
    if (status.ok() && !file.shard.empty() && !shard_) status = StartShard(file);
    if (!status.ok()) EndRefused("node", "cannot take its roles", status);
    addresses_->SetOwn(OwnAddresses(file));
    if (metadata_) metadata_->NoteEpoch(file.epoch);
  }

  absl::Status LeaveMetadata(uint32_t epoch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
    TERRANE_RETURN_IF_ERROR(stored_->Change([epoch](NodeFile* file) { *file = LeaveReplacedService(*file, epoch); }));
    ChangeRoles();
    return absl::OkStatus();
  }

  absl::Status RebuildMetadata(v1::RebuildMetadataRequest request, v1::RebuildMetadataResponse* response) {
    if (rebuilds_.exchange(true)) return FailedPrecondition("this node rebuilds the metadata already");
    const absl::Cleanup done = [this] { rebuilds_ = false; };
    request.add_endpoints(file_.address);
    for (const std::string& seed : options_.join) request.add_endpoints(seed);
    rpc::ChannelPool pool({.tls = options_.tls, .hybrid_clock = &hybrid_, .listener = listener_.get()});
    TERRANE_ASSIGN_OR_RETURN(metadata::RebuiltMetadata rebuilt,
                             metadata::RebuildFromShards(&pool, &hybrid_, file_.cluster, request));
    *response = std::move(rebuilt.report);
    if (request.dry_run()) return absl::OkStatus();
    const MutexLock lock(change_mutex_);
    if (stopped_) return Unavailable("the node stops; repeat the command");
    TERRANE_RETURN_IF_ERROR(LeaveMetadata(response->epoch()));
    // A start after a crash removes the folder, unless the state is in it.
    TERRANE_RETURN_IF_ERROR(stored_->Change([](NodeFile* file) { file->discarded = NodeFile::kMetadataFolder; }));
    TERRANE_RETURN_IF_ERROR(RemoveFrom(options_.directory, {NodeFile::kMetadataFolder}));
    NodeFile founder = stored_->Get();
    founder.metadata_folder = NodeFile::kMetadataFolder;
    TERRANE_RETURN_IF_ERROR(StartMetadata(founder, std::move(rebuilt.state)));
    TERRANE_RETURN_IF_ERROR(stored_->Change([](NodeFile* file) {
      file->metadata_folder = NodeFile::kMetadataFolder;
      file->metadata_contacts.clear();
      file->discarded.clear();
      file->member = true;
    }));
    addresses_->SetOwn(OwnAddresses(founder));
    heartbeats_->SetMetadata({file_.address});
    proxy_->SetMetadata({file_.address});
    return absl::OkStatus();
  }

  // The metadata node has marked its directory as unusable. Its next start begins again from the peers.
  void ReplaceMetadata(uint64_t life) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
    AssumeRolesStay();
    if (life != metadata_lives_ || !metadata_) return;
    StopRole(&metadata_);
    const NodeFile file = stored_->Get();
    if (file.metadata_folder.empty()) return;
    if (const absl::Status status = StartMetadata(file); !status.ok())
      EndRefused("node", "cannot start its metadata node again", status);
  }

  void MakeListener() {
    listener_ = std::make_unique<rpc::SharedListener>(
        rpc::ServerOptions{.address = options_.listen,
                           .tls = options_.tls,
                           .insecure = options_.insecure,
                           .introduction = "this node may be of an older version than its client",
                           .hybrid_clock = &hybrid_,
                           .counter = &requests_,
                           .cluster = [cluster = file_.cluster] { return std::string_view(cluster); }},
        file_.address, ServicesOfRoles());
    peers_.Expect(file_.cluster, [this](const replication::ForeignCall& call) {
      if (started_ && !claimed_.exchange(true))
        Later([this, call]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) { YieldTo(call); });
    });
    MakeAddressExchange();
    listener_->Add({peers_.service(), addresses_->service()});
  }

  static std::vector<v1::MemberAddress> OwnAddresses(const NodeFile& file) {
    std::vector<v1::MemberAddress> all;
    const auto add_role = [&](const std::string& shard) {
      v1::MemberAddress& own = all.emplace_back();
      own.set_shard(shard);
      own.set_replica_id(file.number);
      own.set_address(file.address);
      own.set_version(file.address_version);
    };
    if (!file.metadata_folder.empty()) add_role("");
    if (!file.shard.empty()) add_role(file.shard);
    return all;
  }

  void MakeAddressExchange() {
    AddressExchange::Options options{
        .cluster = file_.cluster,
        .address = file_.address,
        .own = OwnAddresses(file_),
        .seeds = options_.join,
        .metadata = KnownEndpoints(MetadataEndpoints(file_), options_.directory / "metadata-nodes").All(),
        .channels = {.tls = options_.tls, .listener = listener_.get()}};
    options.peers = [this] {
      std::vector<std::string> peers;
      ForEachLog([&](const std::string&, const replication::ReplicatedLog& log) {
        for (replication::MemberStatus& member : log.Members()) peers.push_back(std::move(member.address));
      });
      return peers;
    };
    options.on_member = [this](const v1::MemberAddress& member) {
      ForEachLog([&](const std::string& shard, replication::ReplicatedLog& log) {
        if (shard == member.shard()) log.SetAddress({ReplicaId(member.replica_id()), member.address()});
      });
    };
    options.on_metadata = [this](const std::vector<std::string>& endpoints) {
      heartbeats_->SetMetadata(endpoints);
      proxy_->SetMetadata(endpoints);
      const ReaderLock lock(roles_mutex_);
      if (shard_) shard_->SetMetadata(endpoints);
    };
    heartbeats_ = std::make_unique<HeartbeatLink>(options_, options.metadata, options.channels);
    addresses_ = AddressExchange::Make(std::move(options));
  }

  // Members for the options of a group: all that are known before this node is one of them, then only itself, because
  // the group knows its members better.
  static std::vector<replication::Member> MembersWith(const NodeFile& file, std::vector<replication::Member> others) {
    if (file.member) others.clear();
    others.push_back({ReplicaId(file.number), file.address});
    return others;
  }

  std::vector<std::string> MetadataEndpoints(const NodeFile& file) const {
    std::vector<std::string> endpoints;
    if (!file.metadata_folder.empty()) endpoints.push_back(file.address);
    for (const replication::Member& member : file.metadata_members) endpoints.push_back(member.address);
    for (const replication::Member& member : file.metadata_contacts) endpoints.push_back(member.address);
    if (endpoints.empty()) endpoints = options_.join;
    if (endpoints.empty()) endpoints.push_back(file.address);
    return endpoints;
  }

  // With commas between them.
  std::string OtherNodes() const {
    std::vector<std::string> addresses;
    for (const auto* others : {&file_.shard_members, &file_.metadata_members, &file_.metadata_contacts}) {
      for (const replication::Member& other : *others) {
        if (other.replica.value() != file_.replaces) addresses.push_back(other.address);
      }
    }
    return absl::StrJoin(addresses.empty() ? options_.join : addresses, ",");
  }

  // A founder without other nodes may have lost its directory while its cluster could not reach it. Applications would
  // write into both clusters, so it stops serving. The next start decides what follows.
  void YieldTo(const replication::ForeignCall& call) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
    AssumeRolesStay();
    LogWarn("node", "another cluster has a member at the address of this node",
            {{"cluster", call.cluster}, {"node", call.to}, {"caller", call.address}});
    if (options_.on_one_machine || !file_.IsFounder() || !metadata_ || !metadata_->IsAlone()) return;
    const bool used = metadata_->StopAndAskIfUsed();
    const absl::Status saved = stored_->Change([used](NodeFile* file) {
      file->member = true;
      file->claim = used ? NodeFile::Claim::kUsed : NodeFile::Claim::kUnused;
    });
    if (!saved.ok()) LogError("node", "cannot note the call of the other cluster", {{"status", saved}});
    options_.start_again();
  }

  // `rebuilt` is the state with which it founds a new group.
  absl::Status StartMetadata(const NodeFile& file, std::optional<v1::MetadataState> rebuilt = std::nullopt)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
    metadata::MetadataServerOptions options = options_.metadata;
    options.directory = options_.directory / file.metadata_folder / "data";
    options.listen = options_.listen;
    options.advertise = file.address;
    options.cluster = file.cluster;
    options.replica = ReplicaId(file.number);
    options.members = MembersWith(file, file.metadata_members);
    options.join = !rebuilt && (file.member || !file.metadata_members.empty());
    options.tls = options_.tls;
    options.listener = listener_.get();
    options.hybrid_clock = &hybrid_;
    options.peers = &peers_;
    options.shares_disk = !options_.on_one_machine;
    options.expects_shard = !rebuilt && !options.join && !file.shard.empty();
    options.rebuilt = std::move(rebuilt);
    options.start_again = [this, life = ++metadata_lives_] {
      Later([this, life]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) { ReplaceMetadata(life); });
    };
    options.on_replaced = [this, life = metadata_lives_](uint32_t epoch) {
      Later([this, life, epoch]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_) {
        if (life != metadata_lives_) return;
        LogWarn("node", "drops its metadata node, because the service was rebuilt", {{"epoch", epoch}});
        if (const absl::Status left = LeaveMetadata(epoch); !left.ok())
          EndRefused("node", "cannot take its roles", left);
      });
    };
    options.start_alone = options_.start_again;
    TERRANE_ASSIGN_OR_RETURN(auto started, metadata::MetadataServer::Start(std::move(options)));
    started->NoteEpoch(file.epoch);
    const WriterLock lock(roles_mutex_);
    metadata_ = std::move(started);
    return absl::OkStatus();
  }

  absl::Status StartShard(const NodeFile& file) {
    shard::ShardServerOptions options = options_.shard_server;
    options.directory = options_.directory / file.shard_folder / "data";
    options.listen = options_.listen;
    options.advertise = file.address;
    options.cluster = file.cluster;
    options.shard = file.shard;
    options.replica = ReplicaId(file.number);
    options.members = MembersWith(file, file.shard_members);
    options.join = !file.begins_shard && (file.member || !file.shard_members.empty());
    options.metadata = MetadataEndpoints(file);
    options.tls = options_.tls;
    options.listener = listener_.get();
    options.hybrid_clock = &hybrid_;
    options.peers = &peers_;
    options.on_refused = [this, planned = file.begins_shard](const absl::Status& why) {
      JoinShardInstead();
      // Its next heartbeat tells the node what follows.
      return planned || (stored_->Get().registered && rpc::ReasonOf(why) == v1::ErrorDetail::SHARD_REMOVED);
    };
    options.start_alone = options_.start_again;
    TERRANE_ASSIGN_OR_RETURN(auto started, shard::ShardServer::Start(std::move(options)));
    const WriterLock lock(roles_mutex_);
    shard_ = std::move(started);
    shard_name_ = file.shard;
    shard_folder_ = file.shard_folder;
    return absl::OkStatus();
  }

  absl::Status StartProxy() {
    proxy::ProxyServerOptions options = options_.proxy;
    options.listen = options_.listen;
    options.metadata = MetadataEndpoints(file_);
    options.directory = options_.directory;
    options.tls = options_.tls;
    options.listener = listener_.get();
    options.hybrid_clock = &hybrid_;
    options.rebuild_metadata = [this](const v1::RebuildMetadataRequest& request,
                                      v1::RebuildMetadataResponse* response) {
      return RebuildMetadata(request, response);
    };
    TERRANE_ASSIGN_OR_RETURN(proxy_, proxy::ProxyServer::Start(std::move(options)));
    return absl::OkStatus();
  }

  // Finds mistakes before they leave traces: a directory with a cluster, or a member that never comes.
  absl::Status CheckSettings() const {
    TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(options_.listen), "--listen"));
    for (const std::string& peer : options_.join) TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(peer), "--join"));
    if (options_.shard.find_first_not_of(kNameCharacters) != std::string::npos || options_.shard.size() > kNameLength) {
      return InvalidArgument("--shard: the name may have up to ", kNameLength, " letters, digits, - and _");
    }
    TERRANE_RETURN_IF_ERROR(rpc::CheckListenAddress(options_.listen, options_.tls, options_.insecure));
    TERRANE_RETURN_IF_ERROR(rpc::TlsOfServer(options_.tls).status());
    if (options_.listen.starts_with("unix:")) return rpc::Server::Start({.address = options_.listen}, {}).status();
    // Only a socket: a server would tell health checks that this node serves.
    const absl::StatusOr<frames::OpenPort> port = frames::Listen(options_.listen);
    if (!port.ok()) return Unavailable("cannot listen on ", options_.listen, "; is the port in use?");
    for (const int fd : port->sockets) close(fd);
    return absl::OkStatus();
  }

  // The groups keep the number of this node before it talks to them, so no other node can have it.
  absl::Status EnterCluster() {
    TERRANE_ASSIGN_OR_RETURN(const auto cluster, client::Client::Connect(Access(OtherNodes(), options_.tls)));
    const auto limit = std::chrono::steady_clock::now() + kJoinTime;
    while (true) {
      absl::Status status = EnterGroups(*cluster, file_);
      if (status.ok()) return status;
      if (std::chrono::steady_clock::now() > limit)
        return absl::AbortedError(Annotate(status, "cannot join the cluster").message());
      if (absl::IsAlreadyExists(status)) {
        TERRANE_ASSIGN_OR_RETURN(file_, AskCluster(OtherNodes(), options_, file_.address));
        file_.SetAddress(file_.address);
        file_.listen = options_.listen;
        TERRANE_RETURN_IF_ERROR(file_.Save(options_.directory));
      } else {
        std::this_thread::sleep_for(kBetweenLooks);
      }
    }
  }

  // Another node has begun the same shard at the same time, and the metadata service has refused this one's. So this one
  // is empty, and the node joins the other.
  void JoinShardInstead() const {
    if (!begins_shard_) return;
    const auto cluster = client::Client::Connect(Access(OtherNodes(), options_.tls));
    const auto status = cluster.ok() ? (*cluster)->Status() : cluster.status();
    if (!status.ok()) return;
    std::vector<replication::Member> members;
    for (const v1::Shard& shard : status->shards()) {
      if (shard.name() != file_.shard) continue;
      for (const v1::ShardReplica& replica : shard.replicas()) {
        if (replica.endpoint() == file_.address) return;  // this one was known before, so it may have data
        members.push_back({ReplicaId(replica.replica_id()), replica.endpoint()});
      }
    }
    const auto join = [&](NodeFile* file) {
      file->shard_members = members;
      file->discarded = file->shard_folder;
    };
    if (members.empty() || !stored_->Change(join).ok()) return;
    LogInfo("node", "another node has begun this shard at the same time; joins it", {{"shard", file_.shard}});
    options_.start_again();
  }

  // Gives the node some time to be known, and its shard to get a leader, so that the commands that follow the greeting find
  // them. kFailedPrecondition: the cluster has removed this node.
  absl::Status AwaitCluster() const {
    absl::StatusOr<std::unique_ptr<client::Client>> client =
        client::Client::Connect(Access(file_.address, options_.tls));
    const auto began = std::chrono::steady_clock::now();
    const auto limit = began + kShardStarts;
    bool removed = false;  // The metadata service may not know a new member yet, so only the last answer counts.
    for (; client.ok() && std::chrono::steady_clock::now() < limit && !StopSignal::Arrived();
         std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began))) {
      if (!agent_->HasAnswer()) continue;
      if (file_.shard.empty() || !agent_->Refusal().ok() || stored_->Get().shard != file_.shard) break;
      const absl::StatusOr<v1::StatusResponse> cluster = (*client)->Status({.deadline = kShardStarts});
      if (!cluster.ok()) continue;
      // A node that the metadata service has known as a member follows its heartbeats instead.
      removed = file_.member && file_.in_shard_since == 0 && !file_.begins_shard && WasRemoved(*cluster, file_);
      if (removed) continue;
      if (std::ranges::count(cluster->removed_shards(), file_.shard) > 0) break;
      const auto shard = std::ranges::find(cluster->shards(), file_.shard, &v1::Shard::name);
      if (shard == cluster->shards().end() || shard->leader_endpoint().empty()) continue;
      if (!begins_shard_ || shard->leader_endpoint() == file_.address) break;
    }
    return removed ? FailedPrecondition(metadata::NoLongerBelongs(file_.number)) : agent_->Refusal();
  }

  absl::Status BecomeMember() {
    return stored_->Change([](NodeFile* file) {
      file->member = true;
      file->replaces = 0;
    });
  }

  const NodeOptions options_;
  NodeFile file_;  // as the process has started; const after Start
  std::unique_ptr<StoredNodeFile> stored_;
  HybridClock hybrid_{Clock::System()};
  CallCounter requests_{"/terrane.v1.Documents/", "/terrane.v1.Transactions/"};
  replication::TransportSwitch peers_;
  std::unique_ptr<AddressExchange> addresses_;
  std::unique_ptr<rpc::SharedListener> listener_;
  std::unique_ptr<HeartbeatLink> heartbeats_;
  std::unique_ptr<proxy::ProxyServer> proxy_;
  Mutex change_mutex_;  // held while roles start or stop
  bool stopped_ ABSL_GUARDED_BY(change_mutex_) = false;
  uint64_t metadata_lives_ ABSL_GUARDED_BY(change_mutex_) = 0;
  // Changing the next four takes both mutexes, and reading them either (AssumeRolesStay).
  SharedMutex roles_mutex_;
  std::unique_ptr<metadata::MetadataServer> metadata_ ABSL_GUARDED_BY(roles_mutex_);
  std::unique_ptr<shard::ShardServer> shard_ ABSL_GUARDED_BY(roles_mutex_);
  std::string shard_name_ ABSL_GUARDED_BY(roles_mutex_);
  std::string shard_folder_ ABSL_GUARDED_BY(roles_mutex_);
  std::unique_ptr<NodeAgent> agent_;
  std::unique_ptr<ReplacementTask> replacing_;
  Mutex stop_mutex_;  // Guards no field: a second Stop waits for the first.
  // While this node of an existing cluster starts for the first time and begins a shard.
  std::atomic<bool> begins_shard_{false};
  std::atomic<bool> started_{false};
  std::atomic<bool> rebuilds_{false};
  std::atomic<bool> claimed_{false};  // by another cluster
  Executor changes_{"roles", 1};
};

}  // namespace

Addresses FormerAddresses(const std::filesystem::path& directory) {
  const absl::StatusOr<NodeFile> known = NodeFile::Load(directory);
  if (!known.ok() || known->listen.empty()) return {.listen = kUsualAddress, .advertise = ""};
  return {.listen = known->listen, .advertise = known->address};
}

absl::StatusOr<std::unique_ptr<Node>> Node::Start(NodeOptions options) {
  auto node = std::make_unique<NodeImpl>(std::move(options));
  TERRANE_RETURN_IF_ERROR(node->Start());
  return node;
}

}  // namespace terrane::node
