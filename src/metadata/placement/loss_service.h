// The gRPC service Losses (disasters.proto).
#pragma once

#include <memory>

#include "common/runtime/executor.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class BalancerLoop;
class Node;

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeLossService(Node* node, BalancerLoop* loop, Executor* executor);

}  // namespace terrane::metadata
