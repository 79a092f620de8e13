// Fills closed chunks of a collection that a backup has under other shard keys. The shards cannot find its documents by their
// ranges, so this process reads them all, and gives those of the chunks their present keys.
#pragma once

#include <cstdint>
#include <vector>

#include "backup/restore_plan.h"
#include "backup/scratch_archive.h"

namespace terrane::tools {

// `saved` is the collection in the plan's catalog, and `present` the one in the cluster. `chunks` are empty, and come in the
// order of their keys. May be repeated. Blocks.
absl::Status LoadWithNewKeys(const BackupStore& store, const RestorePlan& plan, const v1::Collection& saved,
                             const v1::Collection& present, const std::vector<v1::Chunk>& chunks,
                             ScratchArchive& scratch, const Tell& tell);

}  // namespace terrane::tools
