// FindOne and Count of a view. They run as pipelines.
#pragma once

#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Also for $near, which needs a sort.
void FindOneByFind(const StatementContext& context, const v1::FindOneRequest& request, v1::FindOneResponse* response,
                   frames::Done done);
void CountInView(const StatementContext& context, const v1::CountRequest& request, v1::CountResponse* response,
                 frames::Done done);

}  // namespace terrane::proxy
