// Reads a replica's directory at start, and finishes what a crash has interrupted.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/core.h"
#include "raft/replication/identity.h"
#include "raft/replication/log_file.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

// What Recover has found or created.
struct Recovery {
  std::unique_ptr<ReplicaDirectory> directory;
  std::unique_ptr<LogFile> file;
  raft::RestoredState state;
  std::optional<std::string> lacks_state;  // why (state_mark.h)
};
absl::StatusOr<Recovery> Recover(const ReplicatedLog::Options& options, StateMachine* machine);

// The marker says that a fetched checkpoint is replacing the state. The replica writes it before the installation and
// removes it afterwards.
absl::Status WriteInstallMarker(FileSystem* file_system, const ReplicaDirectory& directory,
                                const raft::SnapshotReference& snapshot);
absl::Status RemoveInstallMarker(FileSystem* file_system, const ReplicaDirectory& directory);
std::filesystem::path IncomingCheckpoint(const ReplicaDirectory& directory);

}  // namespace terrane::replication
