// Reads a page of changes for a change stream from the oplog. Moves have made the entries with `origin`; they are left out.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/read_view.h"
#include "terrane/v1/changes.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Returns the present version of a document; empty: there is none. nullopt: this shard no longer has its chunk.
using LookUpDocument = std::function<absl::StatusOr<std::optional<std::string>>(CopyId, const terrane::v1::Change&)>;

// The view must have all changes of the request's collections up to request.until(), also those that were prepared.
// Reads from the disk. kOutOfRange: the oplog no longer has all
// changes from request.from() on, or an older program has written some of them.
absl::Status ReadChangePage(const storage::ReadView& view, const terrane::v1::ShardChangesRequest& request,
                            std::string_view shard, const LookUpDocument& look_up,
                            terrane::v1::ShardChangesResponse* page);

}  // namespace terrane::shard
