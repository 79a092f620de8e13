// The service ShardTransactions, which shards call on each other.
#pragma once

#include <memory>

#include "shard/core.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// `core` must outlive the service.
std::unique_ptr<grpc::Service> MakeTransactionService(const Core* core);

// kUnavailable: this replica does not lead, or has not applied the fence.
absl::StatusOr<terrane::v1::ChunkHistory> ReadHistory(const Core& core, const terrane::v1::ReadHistoryRequest& request);

}  // namespace terrane::shard
