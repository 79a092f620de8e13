// Adds the changes of a cluster to a base of format 2, from a change stream.
#pragma once

#include <cstdint>

#include "backup/backup_archive_writer.h"
#include "client/client.h"

namespace terrane::tools {

// Stores the catalog if it has changed, and all changes up to now. Then the base's `until_ms` is later than every write
// that was applied before the call. Stores its progress as it goes, and calls `stored` with the number of changes after each
// file; an error of it ends the call. kOutOfRange: the cluster no longer has the first of these changes.
absl::Status ArchiveStreamedChanges(client::Client& client, ArchiveWriter& archive, const v1::ArchivedBase& base,
                                    const client::CallOptions& call,
                                    const std::function<absl::Status(int64_t)>& stored);

}  // namespace terrane::tools
