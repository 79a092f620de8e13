// Repeats reads of applications on the target of a move, and compares its answers with those of the source.
#pragma once

#include "absl/status/statusor.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_source.h"
#include "migration/transfer/import_tail.h"

namespace terrane::shard {

// Both sides read as of the same position of the source, so any difference is a fault. Adds to `figures`. Blocks.
absl::Status MirrorReads(const ImportHost& host, ImportSource* source, ImportTail* tail, const OwnedChunk& chunk,
                         const MoveRef& move, terrane::v1::MirrorFigures* figures);

}  // namespace terrane::shard
