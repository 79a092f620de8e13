// The usual sizes of a log would take much of a small disk, and of its reserve.
#pragma once

#include "common/base/disk.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

// Shrinks them for a disk under 1 GiB. `options->directory` or its parent must exist.
inline void FitToDisk(ReplicatedLog::Options* options) {
  absl::StatusOr<DiskSpace> space = AskDiskSpace(options->directory);
  if (!space.ok()) space = AskDiskSpace(options->directory.parent_path());
  if (!space.ok()) return;
  for (uint64_t* bytes : {&options->segment_bytes, &options->keep_bytes, &options->max_batch_bytes,
                          &options->max_pending_bytes, &options->max_unapplied_bytes})
    *bytes = ScaledToDisk(*bytes, space->total_bytes);
}

}  // namespace terrane::replication
