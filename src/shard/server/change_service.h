// The service ShardChanges: gives proxies the changes up to a time, and promises that no others will follow. It also tells
// them when a collection changes.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "shard/core.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// Both must outlive the result. The workers wait for the log and the disk.
std::unique_ptr<grpc::Service> MakeChangeService(const Core* core, Executor* workers);

}  // namespace terrane::shard
