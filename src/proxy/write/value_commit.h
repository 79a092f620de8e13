// Runs statements of a bulk in one commit, if each names a value of a global index. One after the other, each would need a
// lookup, and a sync or three. This header includes gRPC.
//
// The commit reads all entries in its snapshot. A statement then changes the document that its entry names, inserts one, or finds
// nothing. As in ordered_commit.h, each document gets the retry record that it would get alone.
#pragma once

#include <span>
#include <vector>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// How many of the first statements should be committed together. 0: it is not possible, or not faster.
size_t CountWritesByValue(const WriteContext& context, std::span<Write* const> lane);

// Returns the counts of the first statements, nothing if none has taken effect, or an error if that is unknown.
Task<absl::StatusOr<std::vector<v1::RetryRecord>>> CommitByValue(const WriteContext& context,
                                                                 std::span<Write* const> writes);

}  // namespace terrane::proxy
