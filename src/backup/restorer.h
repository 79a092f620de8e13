// Brings a backup into an empty cluster, or a part of it into any, through a proxy.
#pragma once

#include <cstdint>
#include <optional>

#include "backup/restore_plan.h"
#include "backup/shard_jobs.h"
#include "client/client.h"

namespace terrane::tools {

struct RestoreSettings {
  std::optional<int64_t> moment_ms;  // unset: the last one of the backup, or that of the restore that is resumed
  bool resume = false;               // the cluster may have collections of the backup
  bool without_users = false;
  bool hold_expiry = false;
  bool without_proof = false;  // a digest that differs is only a warning
  JobWishes jobs;
  RestoredPart part;
  bool replace = false;      // collections that have the new names of the part
  client::CallOptions call;  // for each call
};

// Checks the files. Creates the collections with their chunks (restore_layout.h), lets the shards load the documents of the
// moment, and compares the digest of each collection with the backup's. Then builds the indexes, and sets tags, zones, pins,
// settings and users. Each step may be repeated. A part brings no tags, settings and users. In the formats 1 and 2, this process
// inserts the documents, and applies the changes after the comparison.
//
// Returns what it has restored. kDataLoss: a file is damaged, or a digest differs.
absl::StatusOr<RestorePlan> Restore(client::Client& client, BackupStore& store, const RestoreSettings& settings,
                                    const Tell& show);

}  // namespace terrane::tools
