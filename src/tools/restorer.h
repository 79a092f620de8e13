// Brings a backup into an empty cluster, through a proxy.
#pragma once

#include <filesystem>

#include "client/client.h"
#include "tools/backup_folder.h"

namespace terrane::tools {

struct RestoreSettings {
  bool resume = false;  // the cluster may have collections of the backup
  bool without_users = false;
  client::CallOptions call;  // for each call
};

// Creates the collections with their chunks, inserts the documents, and compares the digest of each chunk with that in the
// manifest. Then builds the indexes, and sets settings and users. Each step may be repeated. Shards keep their chunks by
// name; those of a shard that this cluster lacks go to its shards in turn. kDataLoss: a digest differs.
absl::Status Restore(client::Client& client, const std::filesystem::path& folder, const v1::BackupManifest& manifest,
                     const RestoreSettings& settings, const Tell& tell);

}  // namespace terrane::tools
