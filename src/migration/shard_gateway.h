// Lets the coordinator and the metadata service call shards. An interface, so that tests and the simulator can replace
// it; rpc_shard_gateway.h is the real one.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "migration/steps.h"

namespace terrane::migration {

// Thread-safe; calls return at once. `done` is called exactly once, on any thread, never during the call itself.
// Errors:
//   kUnavailable       the shard was not reached, does not lead or is not ready: try again
//   kDeadlineExceeded  no answer in time: the step may have been applied, or may be later
//   others             the shard refused the step
class ShardGateway {
 public:
  virtual ~ShardGateway() = default;

  // Calls the RPC of v1::ShardMove that belongs to the type of `request`, on the leader of `shard`.
  virtual void Send(const std::string& shard, const StepRequest& request, std::chrono::milliseconds timeout,
                    std::function<void(absl::StatusOr<StepAnswer>)> done) = 0;

  // ShardAdmin.Describe on the leader of `shard`.
  virtual void Describe(const std::string& shard, const v1::DescribeRequest& request, std::chrono::milliseconds timeout,
                        std::function<void(absl::StatusOr<v1::DescribeResponse>)> done) = 0;
  // ShardAdmin.Audit on the leader of `shard`. Reads the whole range.
  virtual void Audit(const std::string& shard, const v1::AuditRequest& request, std::chrono::milliseconds timeout,
                     std::function<void(absl::StatusOr<v1::AuditResponse>)> done) = 0;

  // ShardAdmin.Measure on the leader of `shard`.
  virtual void Measure(const std::string& shard, std::chrono::milliseconds timeout,
                       std::function<void(absl::StatusOr<v1::MeasureResponse>)> done) = 0;

  // Ends running and later calls soon, with kCancelled. Does nothing in gateways whose calls end by themselves.
  virtual void Cancel() {}
};

}  // namespace terrane::migration
