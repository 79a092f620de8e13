// The gRPC services Workload and WorkloadReports. The leader keeps the sum of the proxies' reports in memory.
// Blocks of shapes are in the replicated state.
#pragma once

#include <memory>
#include <string>

#include "cluster/workload/key_advice.h"
#include "common/runtime/executor.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class Node;

// Thread-safe.
class WorkloadService {
 public:
  // Both must outlive this object.
  WorkloadService(Node* node, Executor* executor);
  ~WorkloadService();

  grpc::Service* service();
  grpc::Service* reports();
  // None if this node does not lead.
  workload::QueryList QueriesOf(const std::string& collection);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace terrane::metadata
