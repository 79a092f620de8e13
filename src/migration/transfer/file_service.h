// The gRPC service ShardFiles, through which the replicas of this shard exchange segment files.
#pragma once

#include <memory>

#include "migration/transfer/segment_files.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// Every replica serves it, on threads of its own that have low priority. `files` must outlive the service; stop `files`
// first.
std::unique_ptr<grpc::Service> MakeFileService(SegmentFiles* files);

}  // namespace terrane::shard
