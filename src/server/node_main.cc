// terrane-node: metadata service, one shard and a proxy in one process. `terrane serve` runs it.
#include <unistd.h>

#include "common/runtime/version.h"
#include "server/advertise.h"
#include "server/background.h"
#include "server/backup_runner.h"
#include "server/first_admin.h"
#include "server/mongo_port.h"
#include "server/node/node.h"
#include "server/proxy_limits.h"
#include "server/request_memory.h"
#include "server/resting_files.h"
#include "server/server_main.h"
#include "server/shard_limits.h"
#include "server/start_again.h"
#include "server/test_disk.h"

namespace {

// A new cluster is not opened to the network without TLS and users, unless the operator says so.
absl::Status CheckProtected(const terrane::server::CommonSettings& common, const std::string& mongo_listen,
                            bool has_admin) {
  if (common.insecure || (common.tls.is_required() && has_admin)) return absl::OkStatus();
  for (const std::string& address : {common.listen, mongo_listen, common.http_listen}) {
    if (address.find(':') == std::string::npos || terrane::rpc::IsLoopback(address)) continue;
    return terrane::InvalidArgument(
        "listening on ", address, " would open a new cluster to the network without ",
        common.tls.empty()          ? "TLS (terrane certificates create; --tls-certificate, --tls-key, --tls-ca)"
        : common.tls.accepts_both() ? "--tls-mode require"
                                    : "",
        !common.tls.is_required() && !has_admin ? " and without " : "",
        has_admin ? "" : "users (--admin-password-file FILE)", "; configure that, or say --insecure");
  }
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  using namespace terrane;
  server::CommonSettings common;
  common.listen.clear();
  common.listen_default = "127.0.0.1:7420";
  common.http_usual = "127.0.0.1:7480";
  node::NodeOptions options;
  CommandLine line("terrane serve", "A node of Terrane: metadata service, one shard and a proxy in one process",
                   VersionLine("terrane-node"));
  common.Define(&line);
  common.DefineRegion(&line);
  line.Add("advertise", &options.advertise, "host:port at which other nodes reach this one; empty: found by itself");
  line.Add("join", &options.join,
           "Address of any node of the cluster, to join it or to find it after addresses have changed. With a list, an "
           "empty node waits for one of them or for terrane init");
  line.Add("shard", &options.shard,
           "If the directory is empty: the shard of which to hold a replica; a new name begins a shard");
  line.Add("replace", &options.replaces,
           "With --join: number or address of a node that is gone for good, whose place this one takes");
  replication::Timeouts timeouts;
  server::DefineTimeouts(&line, &timeouts);
  options.shard_server.store_memory = UsualStoreMemory(MemoryForThisProcess());
  server::DefineShardLimits(&line, &options.shard_server);
  server::DefineProxyLimits(&line, &options.proxy);
  server::BackupRunner backups;
  backups.Define(&line);
  server::MongoPort mongo("127.0.0.1:27017", {});
  mongo.Define(&line);
  server::TestDisk disk;  // of the shard's replica
  disk.Define(&line);
  int64_t feature_level = kFeatureLevel;
  server::DefineFeatureLevel(&line, &feature_level);
  server::FirstAdmin admin;
  admin.Define(&line);
  bool background = false;
  line.Add("background", &background, "Return when the node serves; stop it with: kill $(cat DIR/pid)");
  if (std::optional<int> exit = line.Parse(argc, argv)) return *exit;
  server::CompleteProxyOptions(&common, &options.proxy);
  // A person at a terminal gets the greeting, and not the log.
  if (common.log_file.empty() && (background || isatty(STDERR_FILENO) != 0))
    common.log_file = common.directory + "/log";
  if (background) server::ContinueInBackground();

  const std::filesystem::path node_file = std::filesystem::path(common.directory) / "node";
  std::optional<v1::User> root;
  const auto read_admin = [&]() -> absl::StatusOr<std::optional<v1::User>> {
    if (root) return root;
    return admin.Read(node_file);
  };
  const auto check_protected = [&] { return CheckProtected(common, mongo.asked(), root || admin.given()); };
  const auto check = [&]() -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(root, server::RootOfEnvironment());
    if (root && admin.given())
      return InvalidArgument("give --admin-password-file or MONGO_INITDB_ROOT_PASSWORD, not both");
    const bool is_new =
        !std::filesystem::exists(node_file) && !std::filesystem::exists(node_file.parent_path() / "cluster");
    return is_new && options.join.empty() ? check_protected() : absl::OkStatus();
  };
  std::optional<server::RestingFiles> resting;
  const auto start = [&]() -> absl::StatusOr<server::RunningServer> {
    TERRANE_RETURN_IF_ERROR(server::CheckTimeouts(timeouts));
    if (!options.advertise.empty()) TERRANE_RETURN_IF_ERROR(server::CheckEndpoints("--advertise", {options.advertise}));
    if (common.listen.empty()) {
      const node::Addresses former = node::FormerAddresses(common.directory);
      common.listen = former.listen;
      if (options.advertise.empty()) options.advertise = former.advertise;
    }
    if (options.join.empty()) {
      TERRANE_ASSIGN_OR_RETURN(options.metadata.first_admin, read_admin());
    } else if (options.has_peer_list()) {
      // Only a founder needs the password.
      const auto first_admin = read_admin();
      options.metadata.first_admin = first_admin.value_or(std::nullopt);
      options.may_found = first_admin.ok() ? check_protected() : first_admin.status();
    }
    options.metadata.users_like_mongod = root.has_value();
    if (root) options.proxy.login_mode = access::LoginMode::kRequired;
    options.on_waiting = server::AnnounceStart;
    TERRANE_ASSIGN_OR_RETURN(common.listen, server::WithPort(common.listen));
    if (options.advertise.empty() && server::ListensEverywhere(common.listen)) {
      options.advertise = server::ReachableAddress(common.listen, options.join, common.tls);
    }
    TERRANE_ASSIGN_OR_RETURN(options.shard_server.disk_faults, disk.Open(common.directory));
    options.directory = common.directory;
    options.listen = common.listen;
    options.tls = common.tls;
    options.insecure = common.insecure;
    options.shard_server.region = options.proxy.region = common.region;
    options.metadata.timeouts = timeouts;
    options.metadata.balances_new_cluster = true;
    options.shard_server.timeouts = timeouts;
    options.metadata.feature_level = options.shard_server.feature_level = options.proxy.feature_level =
        static_cast<uint32_t>(feature_level);
    options.start_again = [] { server::StartAgain(); };
    TERRANE_RETURN_IF_ERROR(mongo.Listen(common));
    const std::string advertised = options.advertise;
    TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<node::Node> node, node::Node::Start(std::move(options)));
    const proxy::Entrance entrance = node->proxy()->entrance();
    resting.emplace(server::RestingFiles::Options{
        .proxy = entrance,
        .directory = common.directory,
        .is_locked = [entrance] { return !entrance.routes->Get()->request_settings().write_locks().empty(); },
        .stores = [node](const std::function<void()>& wait) { return node->WhileFilesRest(wait); }});
    mongo.LetFilesRestBy([&resting](MonotonicTime limit) {
      // Copies of several directories would show different moments of the metadata and the shards.
      return resting->IsWholeCluster() ? resting->Begin(limit)
                                       : FailedPrecondition("other processes still change theirs");
    });
    const auto stop = [node, &resting] {
      resting.reset();
      node->Stop();
    };
    server::RunningServer running{node->address(), stop, node->Greeting()};
    running.before_stop.emplace_back([&resting](MonotonicTime) { resting->Stop(); });
    running.advertised = advertised;
    running.readiness.emplace_back([node] { return node->Ready(); });
    running.before_stop.emplace_back([node](MonotonicTime) { node->HandOn(); });
    running = backups.Serve(node->proxy(), common, {}, std::move(running));
    return server::WithProxy(node->proxy(), mongo.Serve(node->proxy(), std::move(running)));
  };
  server::LimitMemoryOfRequests(options.shard_server.store_memory.cache_bytes);
  return server::Serve("terrane-node", common, start, check);
}
