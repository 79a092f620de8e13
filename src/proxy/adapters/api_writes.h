// Turns the writes of the gRPC API into lists of statements. This header includes gRPC.
#pragma once

#include "common/runtime/task.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Request and response must live until the task ends.
Task<> RunRequest(StatementContext context, const v1::InsertRequest& request, v1::InsertResponse* response);
Task<> RunRequest(StatementContext context, const v1::UpdateRequest& request, v1::UpdateResponse* response);
Task<> RunRequest(StatementContext context, const v1::ReplaceRequest& request, v1::UpdateResponse* response);
Task<> RunRequest(StatementContext context, const v1::DeleteRequest& request, v1::DeleteResponse* response);
Task<> RunRequest(StatementContext context, const v1::UpdateManyRequest& request, v1::UpdateManyResponse* response);
Task<> RunRequest(StatementContext context, const v1::DeleteManyRequest& request, v1::DeleteManyResponse* response);
Task<> RunRequest(StatementContext context, const v1::FindAndModifyRequest& request,
                  v1::FindAndModifyResponse* response);
Task<> RunRequest(StatementContext context, const v1::BulkWriteRequest& request, v1::BulkWriteResponse* response);

}  // namespace terrane::proxy
