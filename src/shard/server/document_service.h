// The gRPC service ShardDocuments: reads and writes.
#pragma once

#include <memory>

#include "net/frames/methods.h"
#include "shard/core.h"
#include "shard/read/read_path.h"
#include "shard/write/write_path.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// gRPC's threads only pass requests to core->executor. The arguments must outlive the service and its server.
std::unique_ptr<grpc::Service> MakeDocumentService(const Core* core, ReadPath* reads, WritePath* writes);

// The same methods for frames. All must outlive `methods`.
void AddDocumentMethods(const Core* core, ReadPath* reads, WritePath* writes, frames::Methods* methods);

}  // namespace terrane::shard
