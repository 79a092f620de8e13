// The gRPC service Nodes.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "metadata/nodes/node_loop.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeNodesService(Node* node, NodeLoop* loop, Executor* executor);

}  // namespace terrane::metadata
