#include "server/backup_runner.h"

#include <memory>
#include <utility>

#include "backup/scheduled_backups.h"
#include "proxy/server/entrance.h"
#include "server/advertise.h"

namespace terrane::server {

void BackupRunner::Define(CommandLine* line) {
  line->Add("backup-key-file", &key_file_, "File with the key of the backups that are scheduled with --encrypt");
}

RunningServer BackupRunner::Serve(proxy::ProxyServer* proxy, const CommonSettings& common,
                                  std::vector<std::string> peers, RunningServer server) const {
  const proxy::Entrance entrance = proxy->entrance();
  // The backup is a client like the command, so the proxy checks and records its calls. The certificate must fit the address.
  auto connection = [address = server.advertised.empty() ? server.address : server.advertised, tls = common.tls,
                     peers = std::move(peers), token = entrance.guard->users().own_token()] {
    client::Options options;
    options.proxies = {ListensEverywhere(address) ? ReachableAddress(address, peers, tls) : address};
    options.token = token;
    if (!tls.encrypts_calls()) return options;
    options.tls_ca_file = tls.ca;
    options.tls_certificate_file = tls.certificate;
    options.tls_key_file = tls.key;
    return options;
  };
  const auto backups = std::make_shared<tools::ScheduledBackups>(tools::ScheduledBackups::Options{
      .connection = std::move(connection),
      .has_schedule = [routes = entrance.routes] { return routes->Get()->request_settings().has_backup_schedule(); },
      .key_file = key_file_});
  server.before_stop.insert(server.before_stop.begin(), [backups](MonotonicTime) { backups->Stop(); });
  // A start that fails calls only this one.
  server.stop = [backups, stop = std::move(server.stop)] {
    backups->Stop();
    stop();
  };
  return server;
}

}  // namespace terrane::server
