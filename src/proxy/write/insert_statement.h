// Insert. Documents are grouped by chunk, and the groups are sent at the same time.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Request and response must live until `done` is called: once, on another thread or during this call. Errors of single
// documents are in the response. The whole call fails in two cases:
//   - It has a RetryId, and some documents may be inserted when it is repeated (UNAVAILABLE, DEADLINE_EXCEEDED).
//   - All documents failed for the same reason, which does not lie in the documents.
void RunInsert(StatementContext context, const v1::InsertRequest& request, v1::InsertResponse* response,
               std::function<void(absl::Status)> done);

}  // namespace terrane::proxy
