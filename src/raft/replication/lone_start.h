// Lets a group that has lost most of its replicas continue from one. A mark in the directory asks for that, and the next
// start appends a configuration in which this replica is the only voter. No majority has agreed to this entry, so all
// that only the lost replicas had is gone.
#pragma once

#include <filesystem>

#include "absl/status/status.h"
#include "raft/replication/file_system.h"
#include "raft/types.h"

namespace terrane::replication {

// Both are durable on return.
absl::Status MarkLoneStart(FileSystem* file_system, const std::filesystem::path& directory);
absl::Status RemoveLoneStartMark(FileSystem* file_system, const std::filesystem::path& directory);
bool IsMarkedForLoneStart(FileSystem* file_system, const std::filesystem::path& directory);

// The entry that follows `last`. The other members become learners whose directories are unknown. So they are refused if
// they return with their old data, and they become voters again when they return with empty directories. Pure.
raft::Entry LoneStartEntry(const raft::Configuration& before, ReplicaId survivor, uint64_t incarnation, Position last,
                           Term term);

}  // namespace terrane::replication
