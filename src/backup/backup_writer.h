// Copies the documents of a cluster through this process into a store, in the formats 1 and 2. Clusters below feature level 20
// need that. `call` is for the short calls.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "backup/backup_folder.h"
#include "client/client.h"

namespace terrane::tools {

// Writes a backup of format 1. Each shard's documents come from one snapshot. Begins again if a shard loses its leader, or
// if a chunk moves just before its snapshot is taken. Removes its files after an error.
absl::StatusOr<v1::BackupManifest> WriteSingleCopy(client::Client& client, BackupStore& store,
                                                   const client::CallOptions& call, const Tell& tell);

// What earlier commands have copied of a base.
struct BaseProgress {
  std::vector<v1::BackupManifest> pieces;  // see backup_pieces.h
  uint32_t files = 0;                      // the highest number of a file so far
};
// Stores a piece whose files are durable. One call at a time.
using KeepPiece = std::function<absl::Status(const v1::BackupManifest& piece, uint32_t files)>;

// Writes the documents and the manifest of a base of an archive. Its chunks come from any number of snapshots, so only the
// changes since before the first one make it consistent. After a lost leader or a move, it reads only what is missing.
absl::StatusOr<v1::BackupManifest> WriteBase(client::Client& client, BackupStore& store, const std::string& folder,
                                             BaseProgress progress, const KeepPiece& keep,
                                             const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
