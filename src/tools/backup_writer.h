// Copies a cluster into a folder while it serves.
#pragma once

#include <filesystem>

#include "client/client.h"
#include "tools/backup_folder.h"

namespace terrane::tools {

// Each shard's documents come from one snapshot. Begins again if a shard loses its leader, or if a chunk moves just before
// its snapshot is taken. The folder must be missing or empty, and is left so after an error. `call` is for the short calls.
absl::StatusOr<v1::BackupManifest> WriteBackup(client::Client& client, const std::filesystem::path& folder,
                                               const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
