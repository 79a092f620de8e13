// terrane-shard: one replica of one shard.
#include "common/runtime/clock_at_rate.h"
#include "common/runtime/version.h"
#include "raft/replication/planned_stop.h"
#include "server/request_memory.h"
#include "server/server_main.h"
#include "server/shard_limits.h"
#include "server/start_again.h"
#include "server/test_disk.h"

int main(int argc, char** argv) {
  using namespace terrane;
  server::CommonSettings common;
  server::GroupSettings group;
  shard::ShardServerOptions options;
  CommandLine line("terrane-shard", "One replica of one shard of Terrane", VersionLine("terrane-shard"));
  common.Define(&line);
  common.DefineRegion(&line);
  group.Define(&line);
  line.Add("name", &options.shard, "Name of the shard: s1");
  line.Require("name");
  line.Add("join", &options.join,
           "If the directory is empty, this is a new replica, which waits for `terrane shard replica add`");
  line.Add("metadata", &options.metadata, "Endpoints of the metadata service: host:port,...");
  line.Require("metadata");
  server::DefineShardLimits(&line, &options);
  double clock_rate = 1;
  server::TestDisk disk;
  disk.Define(&line);
  line.Add("slow-request", &options.slow_request, "Requests that take longer are logged; 0ms: none");
  line.Add("test-clock-rate", &clock_rate, "For tests: speed of the clock of leases and elections, from 0.5 to 2");
  if (std::optional<int> exit = line.Parse(argc, argv)) return *exit;

  std::optional<ClockAtRate> raft_clock;  // outlives the server
  server::LimitMemoryOfRequests(options.store_memory.cache_bytes);
  return server::Serve("terrane-shard", common, [&]() -> absl::StatusOr<server::RunningServer> {
    TERRANE_RETURN_IF_ERROR(server::CheckEndpoints("--metadata", options.metadata));
    TERRANE_ASSIGN_OR_RETURN(options.members, group.Members());
    TERRANE_RETURN_IF_ERROR(group.ChooseAdvertised(options.metadata, &common));
    TERRANE_ASSIGN_OR_RETURN(options.disk_faults, disk.Open(common.directory));
    if (!(clock_rate >= 0.5 && clock_rate <= 2)) {
      return InvalidArgument("--test-clock-rate is ", clock_rate, ", not from 0.5 to 2");
    }
    if (clock_rate != 1) options.raft_clock = &raft_clock.emplace(clock_rate);
    options.directory = std::filesystem::path(common.directory) / "data";
    options.listen = common.listen;
    options.advertise = group.advertise;
    options.cluster = group.cluster;
    options.replica = ReplicaId(static_cast<uint64_t>(group.replica));
    options.region = common.region;
    options.tls = common.tls;
    options.insecure = common.insecure;
    options.timeouts = group.timeouts;
    options.start_alone = [] { server::StartAgain(); };
    options.feature_level = static_cast<uint32_t>(group.feature_level);
    TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<shard::ShardServer> server, shard::ShardServer::Start(std::move(options)));
    server::RunningServer running{server->address(), [server] { server->Stop(); }};
    running.readiness.emplace_back([server] {
      absl::Status status = Unavailable("its log is not open");
      server->WithLog([&](const replication::ReplicatedLog& log) { status = replication::CheckUpToDate(log); });
      return status;
    });
    return running;
  });
}
