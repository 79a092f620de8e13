// Finds the inserts that would spoil a shared commit, so that the others of an unordered bulk can still share it. This header
// includes gRPC.
#pragma once

#include <set>
#include <span>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// Those with a value of a global index that a stored document has now, and those with a value or `_id` of an earlier one. So the
// others may run before them. Only the speed depends on the stored documents; after an error, it finds fewer.
Task<std::set<const Write*>> FindLikelyDuplicates(const WriteContext& context, std::span<Write* const> inserts);

}  // namespace terrane::proxy
