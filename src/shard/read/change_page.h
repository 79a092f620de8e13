// Reads a page of changes for a change stream from the oplog. Moves have made the entries with `origin`; they are left out.
#pragma once

#include "absl/status/status.h"
#include "storage/read_view.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::shard {

// The view must have all changes of the request's collections up to request.until(), also those that were prepared.
// Reads from the disk. kOutOfRange: the oplog no longer has all
// changes from request.from() on, or an older program has written some of them.
absl::Status ReadChangePage(const storage::ReadView& view, const terrane::v1::ShardChangesRequest& request,
                            terrane::v1::ShardChangesResponse* page);

}  // namespace terrane::shard
