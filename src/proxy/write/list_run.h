// Runs the statements of a write (docs/internals/writes.md). This header includes gRPC.
#pragma once

#include "common/runtime/task.h"
#include "proxy/statement.h"
#include "proxy/write/write_list.h"

namespace terrane::proxy {

// Errors of statements are in the answer. The whole write fails if a shard has refused a request for another reason than its
// content, and:
//   - no statement has succeeded, and none has lost its collection between two changes, or
//   - the write has a RetryId, and a repetition may succeed (UNAVAILABLE, DEADLINE_EXCEEDED).
// List and answer must live until it ends. If the context has no collection, the list must have a RetryId, and only its earlier
// attempts can answer it.
Task<> RunWriteList(StatementContext context, const WriteList& list, WriteAnswer* answer);

}  // namespace terrane::proxy
