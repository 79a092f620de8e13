// The gRPC service Placement.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "metadata/placement/balancer_loop.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

// All must outlive the service.
std::unique_ptr<grpc::Service> MakePlacementService(Node* node, ChunkFrontend* chunks, Surveyor* surveyor,
                                                    BalancerLoop* balancer, Executor* executor);

}  // namespace terrane::metadata
