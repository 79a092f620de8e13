// The gRPC service NodeHeartbeats.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "metadata/nodes/node_loop.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeHeartbeatService(Node* node, NodeLoop* loop, Executor* executor);

}  // namespace terrane::metadata
