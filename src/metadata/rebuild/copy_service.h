// The gRPC service MetadataCopies (disasters.proto).
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "net/rpc/channel.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class Node;

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeCopyService(Node* node, rpc::ChannelPool* pool, Executor* executor);

}  // namespace terrane::metadata
