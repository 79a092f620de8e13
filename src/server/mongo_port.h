// The setting mongo-listen, and the gateway that it starts beside a proxy.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "proxy/mongo/gateway.h"
#include "server/server_main.h"

namespace terrane::server {

class MongoPort {
 public:
  // `usual`: the address if the setting is not given, or "off".
  MongoPort(std::string usual, mongo::GatewayOptions options)
      : usual_(std::move(usual)), options_(std::move(options)) {}
  ~MongoPort() { Release(); }

  void Define(CommandLine* line);
  // The address that is asked for, until Listen is called. Empty: the usual one.
  const std::string& asked() const { return options_.listen; }
  // Takes the port before the server starts, so that a wrong setting leaves no traces. If the usual address is in use, the
  // server starts without a gateway.
  absl::Status Listen(const CommonSettings& common);
  // Sets mongo::Shared::let_files_rest. Call it between Listen and Serve.
  void LetFilesRestBy(std::function<absl::Status(MonotonicTime)> rest);
  // Serves drivers until `server` is stopped, and adds a line to its greeting, if it has one.
  RunningServer Serve(proxy::ProxyServer* proxy, RunningServer server);

 private:
  // Removes the file with the address, once.
  void Release();

  const std::string usual_;
  mongo::GatewayOptions options_;
  std::filesystem::path endpoint_file_;
  bool usual_is_taken_ = false;
  std::shared_ptr<mongo::Gateway> gateway_;
};

}  // namespace terrane::server
