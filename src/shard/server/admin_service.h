// The gRPC service ShardAdmin: status, checks, and changes of replicas.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/runtime/executor.h"
#include "shard/core.h"
#include "shard/server/statistics.h"
#include "terrane/v1/shard.pb.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// A leader answers writes a moment before it applies them. When this returns OK, the store holds everything that was
// answered before the call.
absl::Status AwaitAnswered(const Core& core, std::chrono::milliseconds limit);

// Hashes the data of a range on disk and compares it with the running digest, both read from the same snapshot. Also
// counts documents that are stored under a wrong key. Works on any replica. Blocks while it reads the range. kNotFound:
// the copy has no records for the whole range.
absl::StatusOr<terrane::v1::AuditResponse> Audit(const Core& core, const CallState& call,
                                                 const terrane::v1::AuditRequest& request);

// Every replica serves it. Audits and changes of members can take long and run on `slow`; everything else runs on
// `steps`. The arguments must outlive the service. `exported` returns what this replica has sent to targets of moves, and
// `waiting` why it does not serve yet; both may be null.
std::unique_ptr<grpc::Service> MakeAdminService(const Core* core, StatisticsCollector* statistics, Executor* steps,
                                                Executor* slow,
                                                std::function<terrane::v1::ExportCounters()> exported = nullptr,
                                                std::function<std::string()> waiting = nullptr,
                                                std::function<bool(const absl::Status&)> rejoin = nullptr);

}  // namespace terrane::shard
