// Lets a process with a proxy run the cluster's schedules of backups.
#pragma once

#include <string>
#include <vector>

#include "proxy/server/server.h"
#include "server/server_main.h"

namespace terrane::server {

class BackupRunner {
 public:
  void Define(CommandLine* line);
  // Adds the runner to `server`, which ends it before it stops. `peers` are other processes of the cluster. They tell which
  // address a proxy has that listens on all.
  RunningServer Serve(proxy::ProxyServer* proxy, const CommonSettings& common, std::vector<std::string> peers,
                      RunningServer server) const;

 private:
  std::string key_file_;
};

}  // namespace terrane::server
