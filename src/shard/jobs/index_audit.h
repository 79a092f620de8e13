// Compares the entries of indexes with the documents.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "common/key_range.h"
#include "shard/core.h"
#include "storage/read_view.h"

namespace terrane::shard {

// Reads all documents of the range and all entries of the copy's complete indexes. Returns what is wrong, in a sentence;
// empty: nothing.
absl::StatusOr<std::string> CompareIndexes(const Core& core, const CallState& call, const storage::ReadView& view,
                                           CopyId copy, const KeyRange& range);

}  // namespace terrane::shard
