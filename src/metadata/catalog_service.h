// The part of the gRPC service Backups that is not about documents.
#pragma once

#include <memory>

#include "common/executor.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class CollectionBackend;
class Node;

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeCatalogService(Node* node, CollectionBackend* backend, Executor* executor);

}  // namespace terrane::metadata
