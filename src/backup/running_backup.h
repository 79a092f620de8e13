// Lets a command ask a continuous backup for a round, or hold the lease of its own continuous backup.
#pragma once

#include <optional>
#include <string>

#include "backup/backup_rounds.h"
#include "common/runtime/periodic.h"

namespace terrane::tools {

// The job of the schedule or command that adds to this archive. Nothing: the caller may write to it.
absl::StatusOr<std::optional<v1::JobInfo>> FindRunningBackup(client::Client& client, const BackupStore& store,
                                                             const std::string& place, const client::CallOptions& call);

// Lets that job archive all writes that were acknowledged before the call. Nothing: it has ended meanwhile. If it fails for as
// long as the deadline of `call`, this returns its error.
absl::StatusOr<std::optional<MadeBackup>> AskRunningBackup(client::Client& client, const v1::JobInfo& job,
                                                           bool new_base, const client::CallOptions& call,
                                                           const Tell& tell);

// While it exists, the cluster knows that this command runs these rounds, and other commands ask it.
class CommandLease {
 public:
  CommandLease(client::Client* client, BackupRounds* rounds);
  // Returns the lease, so that the next command need not wait for its end.
  ~CommandLease();
  CommandLease(const CommandLease&) = delete;
  CommandLease& operator=(const CommandLease&) = delete;

  // Also runs every second. The cluster gives no lease before it has heard of the archive.
  void Renew();

 private:
  client::Client& client_;
  BackupRounds& rounds_;
  const uint64_t id_;
  Periodic loop_;
};

}  // namespace terrane::tools
