// Copies a range from the source again. Compares it with the target's data and writes only the differences, through the
// log.
#pragma once

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_source.h"

namespace terrane::shard {

struct RepairRequest {
  MoveRef move;
  CopyId source_copy;
  CopyId copy;
  KeyRange range;
  Position min_position;         // the cursor, or an open range's position; the source must have applied it
  size_t batch_bytes = 2 << 20;  // approximate size of one log entry
};

// Opens the range, writes the differences, and closes it. Nothing else may be proposed for this copy meanwhile, so the
// oplog is not followed. After an error the range stays open (Import::open_range) and must be copied again from its
// start; half of it would hold another point in time (trap T73). Uses memory for one message of the source and one
// batch.
absl::Status RepairRange(const ImportHost& host, ImportSource* source, const RepairRequest& request);

}  // namespace terrane::shard
