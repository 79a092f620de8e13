// Selects the changes of the source's oplog that the target of a move still needs. Pure.
#pragma once

#include "absl/status/status.h"
#include "migration/ownership/ownership.h"
#include "terrane/v1/shard.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Whether the target must apply a change at `position` of the source's log. If the segment that holds its key was read
// later, it already contains the change, and applying it would bring back an old value (trap T14). kInternal: no
// segment contains the key.
absl::StatusOr<bool> NeedsChange(const Import& import, std::string_view shard_key, Position position);

// Moves the needed changes of `from`, in order, to the end of out->changes(), and updates out->hybrid_time().
// kDataLoss: the source itself has added a segment here, whose documents are not in its oplog. Skipping that gap would
// lose them (trap T27).
absl::Status TakeNeededChanges(const Import& import, terrane::v1::OplogBatch* from, terrane::v1::ImportBatch* out);

}  // namespace terrane::shard
