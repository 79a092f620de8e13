// Fills chunks with the documents of a moment: those of the base, merged with the last change of each.
#pragma once

#include "shard/backup/chunk_filler.h"

namespace terrane::shard {

// Blocks. This replica must lead.
absl::Status LoadChunks(const Core& core, const HoldRestoredFiles& hold, const terrane::v1::LoadChunksRequest& request,
                        size_t threads, JobFiles& files);

}  // namespace terrane::shard
