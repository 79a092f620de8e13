// Stores inserts of an ordered bulk that alternate between chunks in one commit. One after the other, each change of the
// chunk would wait for a sync.
//
// The commit stores all of them or none, so no insert takes effect without those before it. Reads wait for
// the prepared ones, so none is seen without them either. Each document gets the retry record that it would get alone. So
// if the commit is refused, the bulk can send them one after the other.
#pragma once

#include <span>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// How many of the first statements should be committed together. 0: it is not possible, or not faster.
size_t CountInsertsToCommit(const WriteContext& context, const Lane& lane);

// Returns whether this commit has inserted them, or an error if that is unknown.
Task<absl::StatusOr<bool>> CommitInserts(const WriteContext& context, std::span<Write* const> inserts);

}  // namespace terrane::proxy
