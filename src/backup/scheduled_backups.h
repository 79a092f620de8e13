// The part of a proxy that runs the cluster's schedules of backups, as long as it has their leases.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "client/client.h"
#include "common/runtime/loop_thread.h"
#include "terrane/v1/jobs.pb.h"

namespace terrane::tools {

class ScheduledRun;

class ScheduledBackups {
 public:
  struct Options {
    // Of a client with all rights. It is called when the first schedule appears.
    std::function<client::Options()> connection;
    std::function<bool()> has_schedule;  // as far as the proxy has heard
    std::string key_file;                // empty: this proxy cannot encrypt
  };

  explicit ScheduledBackups(Options options);
  ~ScheduledBackups();
  ScheduledBackups(const ScheduledBackups&) = delete;
  ScheduledBackups& operator=(const ScheduledBackups&) = delete;

  // Interrupts the rounds, and leaves the leases to other proxies. Blocks. May be called twice.
  void Stop();

 private:
  v1::LeaseBackupRequest Report() const;
  absl::Status RenewLeases();
  void ReturnLeases();

  const Options options_;
  const uint64_t id_;
  std::string name_;
  bool has_ended_run_ = false;
  std::unique_ptr<client::Client> client_;
  std::map<std::string, std::unique_ptr<ScheduledRun>> runs_;  // by place
  LoopThread loop_;                                            // only it uses the four above
};

}  // namespace terrane::tools
