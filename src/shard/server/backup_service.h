// The gRPC service ShardBackup: streams the documents of chunks from one snapshot.
//
// A chunk that moves away meanwhile is still read to its end. Its old copy is removed only after that.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "shard/core.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// Both must outlive the service. A stream occupies a worker of `slow`.
std::unique_ptr<grpc::Service> MakeBackupService(const Core* core, Executor* slow);

}  // namespace terrane::shard
