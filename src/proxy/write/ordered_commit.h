// Stores statements of an ordered bulk that alternate between chunks in one commit. One after the other, each change of the
// chunk would wait for a sync.
//
// The commit stores all of them or none, so no statement takes effect without those before it. Reads wait for the prepared
// ones, so none is seen without them either. Each document gets the retry record that it would get alone. So if the commit is
// refused, the bulk can send them one after the other.
//
// They are all inserts, or all updates and deletes that name their documents. The latter first run in a transaction, and are
// committed only if each has found its document.
#pragma once

#include <span>
#include <vector>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// How many of the first statements should be committed together. 0: it is not possible, or not faster.
size_t CountWritesToCommit(const WriteContext& context, const Lane& lane);

// Returns the counts of each statement, nothing if none has taken effect, or an error if that is unknown.
Task<absl::StatusOr<std::vector<v1::RetryRecord>>> CommitInOrder(const WriteContext& context,
                                                                 std::span<Write* const> writes);

}  // namespace terrane::proxy
