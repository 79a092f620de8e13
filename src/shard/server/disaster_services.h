// The gRPC services ShardEpochs and ShardLeases (docs/internals/disasters.md).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/runtime/cluster_name.h"
#include "common/runtime/executor.h"
#include "migration/transfer/import_controller.h"
#include "shard/core.h"
#include "shard/server/kept_metadata.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// The pointers must outlive the service.
struct EpochServiceUses {
  const Core* core = nullptr;
  const ClusterName* cluster = nullptr;
  const KeptMetadata* kept = nullptr;
  ImportController* imports = nullptr;
  Executor* workers = nullptr;
  ReplicaId replica;
  std::function<std::string()> endpoint;                      // of this replica
  std::function<void(std::vector<std::string>)> on_metadata;  // gets the endpoints of a rebuilt service
};
std::unique_ptr<grpc::Service> MakeEpochService(EpochServiceUses uses);
std::unique_ptr<grpc::Service> MakeLeaseService(const Core* core);

}  // namespace terrane::shard
