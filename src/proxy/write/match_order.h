// A driver's write of all matches takes them in the order of the same read. If an index gives that order, the proxy lists the
// matches first. So a change of the index's fields cannot bring a document up again. This header includes gRPC.
#pragma once

#include <optional>
#include <vector>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// nullopt: the write goes in key order. That is the order of the read, or the matches are too many, or an earlier attempt has
// changed some.
Task<absl::StatusOr<std::optional<std::vector<v1::ListedMatch>>>> ListInOrderOfRead(const WriteContext& context,
                                                                                    const Write& write, WallTime began);

// v1::SearchOptions::began for a write of all matches that has begun at this time. 0: it follows no changes of shard keys.
uint64_t SearchBegan(const WriteContext& context, WallTime began);

}  // namespace terrane::proxy
