#include "server/mongod/stand_in.h"

#include <sys/utsname.h>

#include <algorithm>

#include "absl/strings/str_join.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "common/runtime/version.h"
#include "net/rpc/address_map.h"
#include "proxy/mongo/monitoring/parameters.h"
#include "server/advertise.h"
#include "server/mongod/json_log.h"
#include "server/mongod/member_lock.h"
#include "server/mongod/newest_routes.h"
#include "server/node/identify.h"
#include "server/start_again.h"

namespace terrane::server::mongod {
namespace {

constexpr char kSecondShardFolder[] = "second-shard";

std::string SecondAddress(const std::string& node_address) {
  return node_address + "-s2";
}

bool IsLoopbackHost(const std::string& host) {
  return rpc::IsLoopback(host + ":0");
}

// The host that this server names to drivers.
std::string PublicHost(const std::vector<std::string>& hosts) {
  const auto outer = std::ranges::find_if_not(hosts, IsLoopbackHost);
  if (outer == hosts.end()) return hosts.front();
  utsname machine = {};
  return ListensEverywhere(*outer + ":0") && uname(&machine) == 0 ? machine.nodename : *outer;
}

absl::Status ApplyParameter(mongo::Shared& shared, const std::string& name, const std::string& value) {
  // Test suites pass these by habit, and no safety depends on them.
  constexpr std::string_view kWishes[] = {"enableTestCommands", "maxTransactionLockRequestTimeoutMillis",
                                          "transactionLifetimeLimitSeconds"};
  const absl::Status status = mongo::SetParameterAtStart(shared, name, value);
  if (status.ok()) return absl::OkStatus();
  if (std::ranges::count(kWishes, name) == 0) return InvalidArgument("--setParameter ", name, ": ", MessageOf(status));
  LogWarn("control", "a parameter keeps its value", {{"name", name}, {"why", MessageOf(status)}});
  return absl::OkStatus();
}

}  // namespace

absl::Status StandIn::Listen() {
  for (const std::string& host : settings_.hosts) {
    // 0 is the same address, but frames::Listen does not add IPv6 to it.
    const absl::StatusOr<frames::OpenPort> open =
        frames::Listen(StrCat(host == "0.0.0.0" ? "0" : host, ":", settings_.port));
    if (!open.ok()) return Annotate(open.status(), StrCat("cannot listen on ", host, ":", settings_.port));
    port_.sockets.insert(port_.sockets.end(), open->sockets.begin(), open->sockets.end());
    settings_.port = port_.port = open->port;
  }
  return absl::OkStatus();
}

absl::Status StandIn::Start() {
  const std::filesystem::path& dbpath = settings_.node.directory;
  TERRANE_ASSIGN_OR_RETURN(const Membership membership, Membership::Load(dbpath));
  const std::string& set = settings_.gateway.replica_set;
  if (!membership.set.empty() && !set.empty() && set != membership.set)
    return FailedPrecondition("--replSet is ", set, ", but ", dbpath.native(), " belongs to the set ", membership.set);
  TERRANE_RETURN_IF_ERROR(membership.Save(dbpath));
  const bool has_run = node::NodeFile::Load(dbpath).ok();
  TERRANE_RETURN_IF_ERROR(StartNode(membership));
  TERRANE_RETURN_IF_ERROR(RestrictLogins());
  if (settings_.moving_chunks && second_shard_) mover_.emplace(node_->proxy()->entrance().admin);
  PrepareForFsyncLock();
  const bool is_alone = membership.members.find(',') == std::string::npos && membership.founder.empty() &&
                        !node::HasHadOtherNodes(dbpath);
  if (has_run && is_alone) TERRANE_RETURN_IF_ERROR(LiftLocksOfCluster(node_->proxy()->entrance()));
  TERRANE_RETURN_IF_ERROR(StartGateway(membership));
  return WriteFileAtomically(dbpath / "mongo-endpoint", gateway_->address() + "\n");
}

absl::Status StandIn::StartNode(const Membership& membership) {
  node::NodeOptions options = settings_.node;
  TERRANE_ASSIGN_OR_RETURN(options.listen, PrivateAddress(settings_.socket_prefix, options.directory));
  // A copy of a directory remembers the addresses of the original, which may be running too.
  if (const std::string former = node::FormerAddresses(options.directory).advertise;
      !former.empty() && former != options.listen) {
    TERRANE_RETURN_IF_ERROR(rpc::SetAddressMap(
        {StrCat(former, "=", options.listen), StrCat(SecondAddress(former), "=", SecondAddress(options.listen))}));
  }
  options.on_one_machine = true;
  options.metadata.balances_new_cluster = true;
  options.start_again = [] { StartAgain(); };
  const bool has_joined = !membership.founder.empty();
  if (has_joined) {
    options.join = {membership.founder};
    options.replaces = membership.replaces;
    if (options.replaces.empty()) options.shard = "s1";
    options.metadata.first_admin.reset();
    TERRANE_RETURN_IF_ERROR(node::RemoveFrom(options.directory, {kSecondShardFolder}));  // of its unused cluster
  }
  TERRANE_ASSIGN_OR_RETURN(node_, node::Node::Start(options));
  std::error_code error;
  const bool had_second = exists(options.directory / kSecondShardFolder, error);  // it may still have chunks
  return had_second || (settings_.moving_chunks && !has_joined) ? StartSecondShard(options.listen) : absl::OkStatus();
}

absl::Status StandIn::StartSecondShard(const std::string& node_address) {
  shard::ShardServerOptions options = settings_.node.shard_server;
  options.directory = settings_.node.directory / kSecondShardFolder / "data";
  options.shard = "s2";
  options.listen = options.advertise = SecondAddress(node_address);
  options.metadata = {node_address};
  options.store_memory = {};  // the first shard has the share of this process
  TERRANE_ASSIGN_OR_RETURN(second_shard_, shard::ShardServer::Start(std::move(options)));
  return absl::OkStatus();
}

absl::Status StandIn::RestrictLogins() {
  const bool needs_user =
      !settings_.localhost_exception && settings_.node.proxy.login_mode == access::LoginMode::kRequired;
  if (!needs_user && !settings_.allows_sha1) return absl::OkStatus();
  const proxy::Entrance proxy = node_->proxy()->entrance();
  if (settings_.allows_sha1) {
    v1::SetSettingRequest request;
    request.set_name(std::string(access::kSha1Setting));
    request.set_value(*settings_.allows_sha1 ? "on" : "off");
    v1::SetSettingResponse response;
    TERRANE_RETURN_IF_ERROR(
        Annotate(proxy.admin->Run(frames::Call(std::nullopt), "", request, &response), "authenticationMechanisms"));
  }
  TERRANE_RETURN_IF_ERROR(AwaitNewestRoutes(proxy));
  if (!needs_user || proxy.guard->users().HasUsers()) return absl::OkStatus();
  return InvalidArgument("enableLocalhostAuthBypass is off and there are no users, so no one could log in");
}

void StandIn::PrepareForFsyncLock() {
  const auto mover = [this](const std::function<void()>& wait) {
    mover_ ? mover_->WhilePaused(wait) : wait();
    return absl::OkStatus();
  };
  const auto stores = [this](const std::function<void()>& wait) {
    if (!second_shard_) return node_->WhileFilesRest(wait);
    absl::Status second;
    const absl::Status first = node_->WhileFilesRest([&] { second = second_shard_->WhileFilesRest(wait); });
    return first.ok() ? second : first;
  };
  const proxy::Entrance proxy = node_->proxy()->entrance();
  resting_.emplace(RestingFiles::Options{.proxy = proxy,
                                         .directory = settings_.node.directory,
                                         .is_locked = [this] { return locks() > 0; },
                                         .stores = stores,
                                         .mover = mover,
                                         .on_look =
                                             [this](bool rests) {
                                               LockOfThisMember() =
                                                   rests ? LockByRole(gateway_->shared().topology) : MemberLock::kNone;
                                             },
                                         .before_copy = [this, proxy] { AwaitLeadersObey(proxy, node_->address()); }});
}

absl::Status StandIn::StartGateway(const Membership& membership) {
  mongo::GatewayOptions options = settings_.gateway;
  options.listen = StrCat(PublicHost(settings_.hosts), ":", settings_.port);
  options.advertise = membership.host;
  options.version = VersionNumber();
  options.commit = GitCommit();
  options.host = this;
  TERRANE_ASSIGN_OR_RETURN(gateway_, mongo::Gateway::OnPort(options, std::exchange(port_, {})));
  mongo::Shared& shared = gateway_->shared();
  shared.let_files_rest = [this](MonotonicTime limit) { return resting_->Begin(limit); };
  shared.profiler.SetUsualLevel(settings_.profile_level);
  shared.profiler.SetSampleRate(settings_.sample_rate);
  if (!options.replica_set.empty()) set_.emplace(&settings_, membership, node_.get(), &shared);
  gateway_->Serve(node_->proxy());
  if (settings_.all_are_slow) shared.proxy.guard->operations().SetSlowFrom(std::chrono::milliseconds(0));
  for (const auto& [name, value] : settings_.parameters) TERRANE_RETURN_IF_ERROR(ApplyParameter(shared, name, value));
  if (set_) set_->Start();
  return absl::OkStatus();
}

void StandIn::Announce() const {
  if (!settings_.without_effect.empty())
    LogInfo("control", "these options have no effect in Terrane",
            {{"options", absl::StrJoin(settings_.without_effect, ",")}});
  if (settings_.node.proxy.login_mode != access::LoginMode::kRequired &&
      !std::ranges::all_of(settings_.hosts, IsLoopbackHost))
    LogWarn("control", "everyone who reaches the port may read and change everything; --auth demands logins");
  LogInfo("network", kReadyMessage, {{"port", settings_.port}, {"ssl", settings_.gateway.tls.empty() ? "off" : "on"}});
}

void StandIn::Stop() {
  if (resting_) resting_->Stop();
  if (set_) set_->Stop();
  if (gateway_) {
    gateway_->Stop();
    std::error_code ignored;
    std::filesystem::remove(settings_.node.directory / "mongo-endpoint", ignored);
  }
  resting_.reset();
  mover_.reset();
  set_.reset();
  gateway_.reset();
  second_shard_.reset();
  node_.reset();
}

}  // namespace terrane::server::mongod
