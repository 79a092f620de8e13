// Drops a chunk of a dropped collection. The outcomes of transactions go with their primary documents. So the chunk stays
// until each shard that an outcome names has applied its part.
#pragma once

#include "shard/core.h"

namespace terrane::shard {

// Blocks while it reads the chunk's retry records, asks other shards, and waits for the log. kUnavailable: call it again.
absl::StatusOr<EntryResult> DropWithOutcomes(const Core& core, const terrane::v1::DropCopy& drop);

}  // namespace terrane::shard
