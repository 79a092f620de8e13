// A proxy's work on one schedule of backups: the rounds, and now and then a verification of the whole archive.
#pragma once

#include <memory>
#include <string>

#include "backup/backup_rounds.h"
#include "common/runtime/loop_thread.h"

namespace terrane::tools {

// It works on threads of its own, until it is destroyed. After an error, it gives up, so that another proxy can try.
class ScheduledRun {
 public:
  ScheduledRun(client::Client* client, v1::ArchiveRecord archive, std::string key_file);

  // False: that is another place, or its schedule has changed.
  bool Runs(const v1::ArchiveRecord& archive) const;
  BackupRounds& rounds() { return rounds_; }

 private:
  absl::StatusOr<std::unique_ptr<BackupStore>> OpenStore() const;
  absl::Status MakeRounds();
  void VerifyNowAndThen(BackupStore& store, uint64_t writer, LoopThread& thread);
  absl::Status Verify(BackupStore& store, uint64_t writer, const LoopThread& thread) const;

  client::Client& client_;
  const v1::ArchiveRecord archive_;  // as it was at the beginning
  const std::string key_file_;
  BackupRounds rounds_;
  LoopThread thread_;
};

}  // namespace terrane::tools
