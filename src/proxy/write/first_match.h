// Changes the first match of a filter that several chunks can have. This header includes gRPC.
//
// All their shards are asked at once where it is. The change then goes to that chunk. If the match is gone by then, perhaps
// to another shard key, the search begins again.
//
// A repeated write finds its retry record instead (trap T67). It changes a second document only if an earlier chunk has got
// a match since, and the first attempt still runs.
#pragma once

#include <string>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

Task<Counts> ChangeFirstMatch(const WriteContext& context, Write write);

// The shard key under which the statement has left a retry record; empty: there is none.
Task<absl::StatusOr<std::string>> FindRetryRecord(const WriteContext& context, const v1::WriteStatement& statement);

}  // namespace terrane::proxy
