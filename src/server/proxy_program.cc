#include "server/proxy_program.h"

#include "common/runtime/version.h"
#include "server/backup_runner.h"
#include "server/mongo_port.h"
#include "server/proxy_limits.h"
#include "server/request_memory.h"
#include "server/server_main.h"

namespace terrane::server {

int RunProxyProgram(int argc, char** argv, mongo::GatewayOptions gateway) {
  CommonSettings common;
  proxy::ProxyServerOptions options;
  CommandLine line("terrane-proxy", "The stateless query router of Terrane", VersionLine("terrane-proxy"));
  common.Define(&line);
  common.DefineRegion(&line);
  line.Add("metadata", &options.metadata, "Endpoints of the metadata service: host:port,...");
  line.Require("metadata");
  line.Add("cluster", &options.cluster,
           "Id of the cluster (terrane status --json shows it); empty: the first one that this directory has met");
  DefineProxyLimits(&line, &options);
  MongoPort mongo("off", std::move(gateway));
  mongo.Define(&line);
  BackupRunner backups;
  backups.Define(&line);
  int64_t feature_level = kFeatureLevel;
  DefineFeatureLevel(&line, &feature_level);
  if (std::optional<int> exit = line.Parse(argc, argv)) return *exit;
  CompleteProxyOptions(&common, &options);

  LimitMemoryOfRequests();
  return Serve("terrane-proxy", common, [&]() -> absl::StatusOr<RunningServer> {
    TERRANE_RETURN_IF_ERROR(CheckEndpoints("--metadata", options.metadata));
    options.listen = common.listen;
    options.directory = common.directory;
    options.feature_level = static_cast<uint32_t>(feature_level);
    options.region = common.region;
    options.tls = common.tls;
    options.insecure = common.insecure;
    TERRANE_RETURN_IF_ERROR(mongo.Listen(common));
    const std::vector<std::string> metadata = options.metadata;
    TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<proxy::ProxyServer> server, proxy::ProxyServer::Start(std::move(options)));
    RunningServer running = mongo.Serve(server.get(), {server->address(), [server] { server->Stop(); }});
    return WithProxy(server.get(), backups.Serve(server.get(), common, metadata, std::move(running)));
  });
}

}  // namespace terrane::server
