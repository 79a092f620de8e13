// The public service Documents. Its handlers run on gRPC's threads and never block.
//
// Every write to a shard carries a RetryId, either the client's or one of the proxy's own session. So routed_call.cc
// may repeat any request. The only exceptions are inserts whose client can do without (without_retry_records).
#pragma once

#include <memory>

#include "proxy/document_handlers.h"

namespace grpc {
class Service;
}

namespace terrane::proxy {

// `handlers` must outlive the service.
std::unique_ptr<grpc::Service> MakeDocumentService(const DocumentHandlers* handlers);

}  // namespace terrane::proxy
