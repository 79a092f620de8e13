// The gRPC service ShardMove: the steps of a move, and of creating, splitting and dropping chunks.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "migration/transfer/import_controller.h"
#include "shard/core.h"
#include "shard/jobs/splitter.h"

namespace grpc {
class Service;
}

namespace terrane::rpc {
class ChannelPool;
}

namespace terrane::shard {

class IndexBuilder;

// A step that is a single log entry is proposed at once and answered when it is applied. The target's work runs on
// `steps` and splits on `slow`, so that a fenced chunk does not wait for work that reads whole chunks. The arguments
// must outlive the service.
std::unique_ptr<grpc::Service> MakeMoveService(const Core* core, Splitter* splitter, ImportController* imports,
                                               Executor* steps, Executor* slow, IndexBuilder* indexes = nullptr,
                                               rpc::ChannelPool* pool = nullptr);

}  // namespace terrane::shard
