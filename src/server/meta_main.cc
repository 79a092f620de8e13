// terrane-meta: one node of the chunk metadata service.
#include "common/runtime/version.h"
#include "metadata/server/server.h"
#include "raft/replication/planned_stop.h"
#include "server/first_admin.h"
#include "server/request_memory.h"
#include "server/server_main.h"
#include "server/start_again.h"

int main(int argc, char** argv) {
  using namespace terrane;
  server::CommonSettings common;
  server::GroupSettings group;
  CommandLine line("terrane-meta", "One node of Terrane's chunk metadata service", VersionLine("terrane-meta"));
  common.Define(&line);
  group.Define(&line);
  bool join = false;
  line.Add("join", &join, "If the directory is empty, this is a new node, which waits for `terrane metadata add`");
  bool balances = false;
  line.Add("balance-new-cluster", &balances, "If this node begins a cluster, switch the balancer on");
  server::FirstAdmin admin;
  admin.Define(&line);
  if (std::optional<int> exit = line.Parse(argc, argv)) return *exit;

  server::LimitMemoryOfRequests();
  return server::Serve("terrane-meta", common, [&]() -> absl::StatusOr<server::RunningServer> {
    metadata::MetadataServerOptions options;
    TERRANE_ASSIGN_OR_RETURN(options.members, group.Members());
    TERRANE_RETURN_IF_ERROR(group.ChooseAdvertised({}, &common));
    options.directory = std::filesystem::path(common.directory) / "data";
    TERRANE_ASSIGN_OR_RETURN(options.first_admin, admin.Read(options.directory));
    options.listen = common.listen;
    options.advertise = group.advertise;
    options.cluster = group.cluster;
    options.replica = ReplicaId(static_cast<uint64_t>(group.replica));
    options.tls = common.tls;
    options.insecure = common.insecure;
    options.timeouts = group.timeouts;
    options.join = join;
    options.balances_new_cluster = balances;
    options.start_again = options.start_alone = [] { server::StartAgain(); };
    options.feature_level = static_cast<uint32_t>(group.feature_level);
    TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<metadata::MetadataServer> server,
                             metadata::MetadataServer::Start(std::move(options)));
    server::RunningServer running{server->address(), [server] { server->Stop(); }};
    running.readiness.emplace_back([server] { return replication::CheckUpToDate(server->log()); });
    return running;
  });
}
