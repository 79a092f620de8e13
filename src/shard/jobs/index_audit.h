// Compares the entries of indexes with the documents.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "shard/core.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Reads the documents of the copy's chunks within the range, and all entries of its complete indexes. If they differ, reads
// them again to find the wrong entries. `worked` gets the bytes since its last call; its error ends the audit.
absl::StatusOr<terrane::v1::AuditIndexesResponse> FindWrongEntries(const Core& core, const storage::ReadView& view,
                                                                   CopyId copy, const KeyRange& range,
                                                                   const std::function<absl::Status(size_t)>& worked);

// The first wrong entry, in a sentence; empty: there is none.
absl::StatusOr<std::string> CompareIndexes(const Core& core, const CallState& call, const storage::ReadView& view,
                                           CopyId copy, const KeyRange& range);

}  // namespace terrane::shard
