// Gives the target of a move the marks of the source's sessions (ownership/session_marks.h).
#pragma once

#include "absl/status/status.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/import_host.h"
#include "migration/transfer/import_source.h"

namespace terrane::shard {

// Logs the marks that this shard lacks, and then compares them with its disk. They stand for the records that no segment has
// had. Later marks come with the oplog, so call it when no segment or repair will follow. Blocks.
absl::Status ImportMarks(const ImportHost& host, ImportSource* source, const OwnedChunk& chunk, const MoveRef& move);

}  // namespace terrane::shard
