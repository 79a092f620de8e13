// Writes documents and changes into an archive (backup_jobs.proto). Any replica can do that. Both functions block.
#pragma once

#include "shard/backup/job_files.h"
#include "storage/store.h"

namespace terrane::shard {

// The store must have all changes of the chunks up to the request's time.
absl::Status SaveChunks(storage::Store& store, const terrane::v1::SaveChunksRequest& request, size_t threads,
                        JobFiles& files);
// The entries up to `last` must have all the changes that the request asks for.
absl::Status SaveChanges(const storage::ReadView& view, const terrane::v1::SaveChangesRequest& request, Position last,
                         JobFiles& files);

}  // namespace terrane::shard
