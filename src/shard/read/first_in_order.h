// Lets a find-and-modify with a sort order use an index, so that taking a job does not read the whole queue.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "document/filter.h"
#include "document/sort_order.h"
#include "shard/core.h"
#include "storage/read_view.h"

namespace terrane::shard {

// Like Candidates, but may leave out all documents except the first match in the order. Of equal documents, the one with
// the least key is the first.
absl::StatusOr<std::unique_ptr<storage::DocumentCursor>> CandidatesForFirst(const Core& core, const CallState& call,
                                                                            const storage::ReadView& view, CopyId copy,
                                                                            const KeyRange& range,
                                                                            const document::Filter& filter,
                                                                            const document::SortOrder& sort);

}  // namespace terrane::shard
