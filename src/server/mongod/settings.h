// What mongod's options mean for Terrane.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proxy/mongo/gateway.h"
#include "server/mongod/options.h"
#include "server/node/node.h"

namespace terrane::server::mongod {

struct Settings {
  node::NodeOptions node;         // without addresses
  mongo::GatewayOptions gateway;  // the same
  std::vector<std::string> hosts;
  int port = 0;
  std::filesystem::path socket_prefix;
  bool moving_chunks = false;
  bool localhost_exception = true;
  std::optional<bool> allows_sha1;  // nullopt: as the cluster has it
  int profile_level = 0;
  double sample_rate = 1;
  bool all_are_slow = false;                      // --slowms 0, which for the node would mean none
  std::map<std::string, std::string> parameters;  // for the gateway
  std::vector<std::string> without_effect;        // names of options
  std::string parsed;                             // BSON of the options
};

// Also reads the environment. kInvalidArgument: a value is wrong or cannot be obeyed, or two contradict each other.
absl::StatusOr<Settings> SettingsOf(const Options& options);

}  // namespace terrane::server::mongod
