// BulkWrite.
//
// Operations that name their documents by the full key travel together: one call for up to 1,000 of them in one chunk.
// The shard runs these in their order, as one log entry. Each other operation is a statement of its own.
//
// Ordered operations follow one another: neighbours of one chunk in one call, then the next ones. Unordered ones are
// sorted by chunk, and several calls run at the same time.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Request and response must live until `done` is called: once, on another thread or during this call. Errors of single
// operations are in the response. The whole call fails in two cases:
//   - It has a RetryId, and an operation may be done when it is repeated (UNAVAILABLE, DEADLINE_EXCEEDED).
//   - A shard refused its operations for another reason than their content, and no operation has succeeded.
void RunBulk(StatementContext context, const v1::BulkWriteRequest& request, v1::BulkWriteResponse* response,
             std::function<void(absl::Status)> done);

}  // namespace terrane::proxy
