// The part of the gRPC service Backups that is not about documents.
#pragma once

#include <memory>

#include "common/runtime/executor.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class CollectionBackend;
class Node;
class OldDiskCheck;

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeCatalogService(Node* node, CollectionBackend* backend, const OldDiskCheck* old_disk,
                                                  Executor* executor);

}  // namespace terrane::metadata
