#include "common/base/status.h"
#include "postgres_client.h"
#include "postgres_server.h"
#include "postgres_tables.h"
#include "systems.h"

namespace terrane::bench {
namespace {

constexpr const char* kSelect = "select document from documents where id = $1";

class PreparedConnection : public Connection {
 public:
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const PostgresAddress& address) {
    TERRANE_ASSIGN_OR_RETURN(auto client, PostgresClient::Connect(address));
    TERRANE_RETURN_IF_ERROR(client->Prepare("read", kSelect));
    TERRANE_RETURN_IF_ERROR(client->Prepare("write", kInsertPoint));
    return std::make_unique<PreparedConnection>(std::move(client));
  }
  explicit PreparedConnection(std::unique_ptr<PostgresClient> client) : client_(std::move(client)) {}
  absl::Status Read(int64_t id) override { return client_->RunPrepared("read", {StrCat(id)}).status(); }
  absl::Status Write(int64_t id) override { return client_->RunPrepared("write", PointRow(id)).status(); }

 private:
  const std::unique_ptr<PostgresClient> client_;
};

// Transactions of one client run on different connections of the pool, so it cannot prepare statements.
class PooledConnection : public Connection {
 public:
  explicit PooledConnection(std::unique_ptr<PostgresClient> client) : client_(std::move(client)) {}
  absl::Status Read(int64_t id) override { return client_->RunUnprepared(kSelect, {StrCat(id)}).status(); }
  absl::Status Write(int64_t id) override { return client_->RunUnprepared(kInsertPoint, PointRow(id)).status(); }

 private:
  const std::unique_ptr<PostgresClient> client_;
};

class Direct : public System {
 public:
  Direct(std::shared_ptr<PostgresServer> server, const std::string& name)
      : info_{SystemKind::kPeer, name, "JSONB by key; prepared statements; default settings"},
        server_(std::move(server)) {}
  const SystemInfo& info() const override { return info_; }
  absl::StatusOr<std::unique_ptr<Connection>> Connect() override { return PreparedConnection::Open(server_->direct()); }
  double CpuSeconds() const override { return server_->PostgresCpuSeconds(); }
  absl::Status Import(const std::filesystem::path& file, const std::string& name) override {
    TERRANE_ASSIGN_OR_RETURN(const auto client, PostgresClient::Connect(server_->direct()));
    return CopyFile(client.get(), file, name);
  }

 private:
  const SystemInfo info_;
  const std::shared_ptr<PostgresServer> server_;
};

class Pooled : public System {
 public:
  Pooled(std::shared_ptr<PostgresServer> server, const std::string& name)
      : info_{SystemKind::kPeer, name,
              "transaction mode with its default pool of 20 connections; no prepared statements"},
        server_(std::move(server)) {}
  const SystemInfo& info() const override { return info_; }
  absl::StatusOr<std::unique_ptr<Connection>> Connect() override {
    TERRANE_ASSIGN_OR_RETURN(auto client, PostgresClient::Connect(server_->pooled()));
    return std::make_unique<PooledConnection>(std::move(client));
  }
  double CpuSeconds() const override { return server_->PostgresCpuSeconds() + server_->PoolerCpuSeconds(); }

 private:
  const SystemInfo info_;
  const std::shared_ptr<PostgresServer> server_;
};

// "PgBouncer 1.18.0"
absl::StatusOr<std::string> PoolerVersion(PostgresAddress address) {
  address.database = "pgbouncer";  // its console
  TERRANE_ASSIGN_OR_RETURN(const auto console, PostgresClient::Connect(address));
  return console->Run("show version");
}

}  // namespace

absl::StatusOr<Systems> StartPostgres(const BenchOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<PostgresServer> server,
                           PostgresServer::Start(options.directory / "peers-postgres", options.programs));
  TERRANE_ASSIGN_OR_RETURN(const auto client, PostgresClient::Connect(server->direct()));
  TERRANE_RETURN_IF_ERROR(FillPointTable(client.get()));
  TERRANE_ASSIGN_OR_RETURN(const std::string pooler, PoolerVersion(server->pooled()));
  const std::string name = "PostgreSQL " + client->Version();
  Systems systems;
  systems.push_back(std::make_unique<Direct>(server, name));
  systems.push_back(std::make_unique<Pooled>(server, StrCat(name, " + ", pooler)));
  return systems;
}

}  // namespace terrane::bench
