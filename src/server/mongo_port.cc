#include "server/mongo_port.h"

#include <utility>

#include "common/runtime/logging.h"
#include "common/runtime/version.h"
#include "proxy/mongo/shared.h"

namespace terrane::server {

void MongoPort::Release() {
  std::error_code ignored;
  if (gateway_ != nullptr) std::filesystem::remove(std::exchange(endpoint_file_, {}), ignored);
}

void MongoPort::Define(CommandLine* line) {
  const auto take = [this](const std::string& address) {
    options_.listen = address;
    return std::string();
  };
  line->Add("mongo-listen", usual_, take, "host:port for MongoDB's drivers and mongosh, or off");
  line->Add("mongo-replica-set", &options_.replica_set,
            "Pose as a member of this replica set, for drivers with replicaSet=");
  line->Add("mongo-advertise", &options_.advertise, "host:port at which drivers reach this member of the replica set");
  line->Add("max-mongo-connections", &options_.max_connections, 1, INT64_MAX, "How many connections drivers may have");
}

absl::Status MongoPort::Listen(const CommonSettings& common) {
  endpoint_file_ = std::filesystem::path(common.directory) / "mongo-endpoint";
  std::error_code ignored;
  std::filesystem::remove(endpoint_file_, ignored);
  const bool given = !options_.listen.empty();
  if (!given) options_.listen = usual_;
  if (options_.listen == "off") return absl::OkStatus();
  options_.tls = common.tls;
  options_.insecure = common.insecure;
  options_.version = VersionNumber();
  options_.commit = GitCommit();
  absl::StatusOr<std::unique_ptr<mongo::Gateway>> gateway = Unavailable("--listen has this port");
  const std::string port = options_.listen.substr(options_.listen.rfind(':') + 1);
  if (port == "0" || !common.listen.ends_with(":" + port)) gateway = mongo::Gateway::Listen(options_);
  if (gateway.ok()) {
    gateway_ = *std::move(gateway);
    return WriteFileAtomically(endpoint_file_, gateway_->address() + "\n");
  }
  if (given) return Annotate(gateway.status(), "--mongo-listen");
  if (!absl::IsUnavailable(gateway.status())) return gateway.status();
  usual_is_taken_ = true;
  LogWarn("mongo", "serves no MongoDB drivers; --mongo-listen names another address", {{"status", gateway.status()}});
  return absl::OkStatus();
}

void MongoPort::LetFilesRestBy(std::function<absl::Status(MonotonicTime)> rest) {
  if (gateway_ != nullptr) gateway_->shared().let_files_rest = std::move(rest);
}

RunningServer MongoPort::Serve(proxy::ProxyServer* proxy, RunningServer server) {
  const bool greets = !server.greeting.empty();
  if (greets && usual_is_taken_) {
    StrAppend(&server.greeting, "  drivers none, because ", usual_,
              " is in use; --mongo-listen HOST:PORT takes another address\n");
  }
  if (gateway_ == nullptr) return server;
  gateway_->Serve(proxy);
  const std::string address = gateway_->address();
  LogInfo("mongo", "serving MongoDB drivers", {{"endpoint", address}});
  if (greets)
    StrAppend(&server.greeting, "  drivers mongodb://", address, options_.tls.empty() ? "" : "/?tls=true", "\n");
  server.before_stop.emplace_back([this](MonotonicTime until) { gateway_->SendDriversAway(until); });
  server.stop = [this, stop = std::move(server.stop)] {
    gateway_->Stop();
    Release();
    stop();
  };
  return server;
}

}  // namespace terrane::server
