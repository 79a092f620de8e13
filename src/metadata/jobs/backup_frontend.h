// Checks and answers the requests of jobs.proto about continuous backups.
#pragma once

#include "absl/status/statusor.h"
#include "metadata/backup_leases.h"

namespace terrane::metadata {

class Node;

// The job of a continuous backup. Pure.
v1::JobInfo DescribeBackup(const v1::ArchiveRecord& archive, const BackupLeases::Condition& condition, WallTime now);

// Thread-safe. Calls block, and fail unless the node leads.
class BackupFrontend {
 public:
  explicit BackupFrontend(Node* node);

  absl::StatusOr<v1::ScheduleBackupResponse> Schedule(const v1::ScheduleBackupRequest& request, MonotonicTime deadline);
  absl::StatusOr<v1::JobInfo> Steer(const v1::SteerJobRequest& request, MonotonicTime deadline);
  absl::StatusOr<v1::LeaseBackupResponse> Lease(const v1::LeaseBackupRequest& request, MonotonicTime deadline);
  absl::StatusOr<v1::AskForBackupResponse> Ask(const v1::AskForBackupRequest& request, MonotonicTime deadline);

 private:
  // Empty if there is none.
  v1::ArchiveRecord RecordOf(const std::string& place) const;
  absl::Status CheckNoCommandRuns(const v1::ArchiveRecord& archive) const;
  absl::StatusOr<v1::CommandResult> Commit(v1::ArchiveChange change, const std::string& request_id,
                                           MonotonicTime deadline);

  Node& node_;
  BackupLeases& leases_;
};

}  // namespace terrane::metadata
