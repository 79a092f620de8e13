// The service ChangeSources, which proxies ask before each page of a change stream. It also tells them when a collection changes.
#pragma once

#include <memory>

#include "common/runtime/executor.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class Node;

// Both must outlive the result.
std::unique_ptr<grpc::Service> MakeChangeSourceService(Node* node, Executor* executor);

}  // namespace terrane::metadata
