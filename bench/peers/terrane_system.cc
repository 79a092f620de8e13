#include <filesystem>

#include "client/client.h"
#include "common/base/status.h"
#include "common/runtime/version.h"
#include "document/builder.h"
#include "mongo_connection.h"
#include "point_documents.h"
#include "process_usage.h"
#include "serve_process.h"
#include "systems.h"

namespace terrane::bench {
namespace {

class ProxyConnection : public Connection {
 public:
  explicit ProxyConnection(std::unique_ptr<client::Client> client) : client_(std::move(client)) {}
  absl::Status Read(int64_t id) override {
    TERRANE_ASSIGN_OR_RETURN(const auto found,
                             client_->FindOne(kPointCollection, document::Builder().Append("_id", id).Finish()));
    return found ? absl::OkStatus() : NotFound("document ", id, " is gone");
  }
  absl::Status Write(int64_t id) override { return client_->Insert(kPointCollection, {PointDocument(id)}).status(); }

 private:
  const std::unique_ptr<client::Client> client_;
};

class Terrane : public System {
 public:
  Terrane(BenchOptions options, std::unique_ptr<local_cluster::LocalCluster> cluster)
      : options_(std::move(options)), cluster_(std::move(cluster)) {}
  const SystemInfo& info() const override { return info_; }
  absl::StatusOr<std::unique_ptr<Connection>> Connect() override {
    TERRANE_ASSIGN_OR_RETURN(auto client, client::Client::Connect({.proxies = cluster_->ProxyEndpoints()}));
    return std::make_unique<ProxyConnection>(std::move(client));
  }
  double CpuSeconds() const override {
    double seconds = 0;
    for (const auto& info : cluster_->Processes()) seconds += UsageOf(info.process.process.pid).cpu_seconds;
    return seconds;
  }
  absl::Status Import(const std::filesystem::path& file, const std::string& name) override {
    return RunImport(options_, cluster_->ProxyEndpoints().front(), file, StrCat("bench.", name));
  }

 private:
  const BenchOptions options_;
  const SystemInfo info_ = {SystemKind::kTerrane, StrCat("Terrane ", VersionNumber()),
                            "through the proxy; 1 shard with 1 replica, 1 metadata node; default settings"};
  const std::unique_ptr<local_cluster::LocalCluster> cluster_;
};

class Node : public System {
 public:
  Node(BenchOptions options, std::unique_ptr<ServeProcess> process)
      : options_(std::move(options)), process_(std::move(process)) {}
  const SystemInfo& info() const override { return info_; }
  absl::StatusOr<std::unique_ptr<Connection>> Connect() override {
    TERRANE_ASSIGN_OR_RETURN(auto client, client::Client::Connect({.proxies = {process_->address()}}));
    return std::make_unique<ProxyConnection>(std::move(client));
  }
  double CpuSeconds() const override { return process_->CpuSeconds(); }
  absl::Status Import(const std::filesystem::path& file, const std::string& name) override {
    return RunImport(options_, process_->address(), file, StrCat("bench.", name));
  }

 private:
  const BenchOptions options_;
  const SystemInfo info_ = {SystemKind::kTerrane, "terrane serve", "all roles in one process; default settings"};
  const std::unique_ptr<ServeProcess> process_;
};

// The servers and the collection of another system, reached by the MongoDB protocol.
class Gateway : public System {
 public:
  // Use this object only while `servers` exists.
  Gateway(const System* servers, std::string endpoint)
      : servers_(servers),
        endpoint_(std::move(endpoint)),
        info_{.kind = SystemKind::kTerrane,
              .name = servers->info().name + ", OP_MSG",
              .settings = "the same servers by the MongoDB protocol; with lsid, inserts with txnNumber",
              .most_clients = 16} {}
  const SystemInfo& info() const override { return info_; }
  absl::StatusOr<std::unique_ptr<Connection>> Connect() override { return ConnectByMongoProtocol(endpoint_); }
  double CpuSeconds() const override { return servers_->CpuSeconds(); }

 private:
  const System* const servers_;
  const std::string endpoint_;
  const SystemInfo info_;
};

}  // namespace

absl::StatusOr<Systems> StartTerrane(const BenchOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(auto cluster,
                           local_cluster::LocalCluster::Start({.directory = options.directory / "peers-terrane",
                                                               .shards = 1,
                                                               .mongo = true,
                                                               .tied = true,
                                                               .programs = options.programs}));
  TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessInfo proxy, cluster->Process("p1"));
  TERRANE_RETURN_IF_ERROR(FillPointCollection(cluster->ProxyEndpoints().front()));
  TERRANE_ASSIGN_OR_RETURN(auto node, ServeProcess::Start(options, "peers-serve"));
  TERRANE_RETURN_IF_ERROR(FillPointCollection(node->address()));
  const std::string mongo_of_node = node->mongo_address();
  Systems systems;
  systems.push_back(std::make_unique<Terrane>(options, std::move(cluster)));
  systems.push_back(std::make_unique<Node>(options, std::move(node)));
  // In this order no server has two turns in a row, so none begins with the compactions of its last turn.
  systems.push_back(std::make_unique<Gateway>(systems[0].get(), proxy.process.mongo_endpoint));
  systems.push_back(std::make_unique<Gateway>(systems[1].get(), mongo_of_node));
  return systems;
}

}  // namespace terrane::bench
