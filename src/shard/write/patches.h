// Keeps the log entry of a small change small, however large its document is.
#pragma once

#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Replaces large documents by patches where those are much shorter. `view` must show the documents as the entry will find
// them when it is applied.
void UsePatches(const storage::ReadView& view, CopyId copy,
                google::protobuf::RepeatedPtrField<terrane::v1::Change>* changes);

}  // namespace terrane::shard
