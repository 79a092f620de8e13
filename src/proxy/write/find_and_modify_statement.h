// FindAndModify.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proxy/statement.h"
#include "proxy/write/modify_statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Parses the filter and the change. `now_ms` is $$NOW in the filter. kInvalidArgument: one of them is wrong, or they do not
// fit together.
absl::StatusOr<Modification> PlanFindAndModify(const OpenCollection& collection,
                                               const v1::FindAndModifyRequest& request, int64_t now_ms);

// Changes one document and puts it into the response. Request and response must live until `done` is called: once, on
// another thread or during this call.
//
// If the filter does not contain the shard key, it has the limits that change_first.h
// describes. With a sort order all chunks are asked first, and then the first match is changed. A repeated
// write finds its retry record in any chunk; but if it runs while an earlier attempt still runs, both can change a document.
// That cannot happen in an unsharded collection.
void RunFindAndModify(StatementContext context, Modification modification, const v1::FindAndModifyRequest& request,
                      v1::FindAndModifyResponse* response, std::function<void(absl::Status)> done);

}  // namespace terrane::proxy
