// What all requests of the document API share.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/limits/feature_level.h"
#include "common/runtime/budget.h"
#include "common/runtime/executor.h"
#include "proxy/proxy_session.h"
#include "proxy/route/catalog.h"
#include "proxy/route/name_changes.h"
#include "proxy/route/routed_call.h"
#include "terrane/v1/common.pb.h"

namespace google::protobuf {
class Message;
}
namespace terrane::query {
class SpillSpace;
}

namespace terrane::proxy {

class MatchQueues;
class PlanCollector;
class RecentHolders;
class Transactions;

// Sends a request of the admin API to the metadata service, without checking rights. Never blocks. Request and response
// must live until `done` is called, on any thread.
using AdminHook = std::function<void(const google::protobuf::Message& request, google::protobuf::Message* response,
                                     std::function<void(absl::Status)> done)>;

// Owned by the proxy, which outlives the requests.
struct StatementEnvironment {
  const CallEnvironment* calls;
  Catalog* catalog;
  ProxySession* session;
  std::chrono::milliseconds default_deadline;
  Executor* executor = nullptr;       // for long computations
  Budget* pipeline_memory = nullptr;  // for what all running pipelines and sorts keep; null: no limit
  const NameChanges* name_changes = nullptr;
  query::SpillSpace* spill = nullptr;  // for pipelines that may use the disk; null: none may
  AdminHook administer = nullptr;      // for pipelines that write; null: they are refused
  Transactions* transactions = nullptr;
  HybridClock* hybrid = nullptr;  // null: hybrid time never runs ahead
  MatchQueues* match_queues = nullptr;
  RecentHolders* recent_holders = nullptr;
};

// Belongs to one request.
struct StatementContext {
  const StatementEnvironment* environment;
  std::shared_ptr<const OpenCollection> collection;
  MonotonicTime deadline;
  const rpc::Call* caller;  // valid until the request is answered
  MonotonicTime began = clock().Now();
  uint64_t writer = 0;                             // see v1::WriteGate
  bool patient = false;                            // there is a deadline only for each request to a shard
  std::shared_ptr<PlanCollector> plans = nullptr;  // set: the statement is explained
  bool follows_collection = false;                 // it has read the collection before, and continues under any name

  void SetCollection(std::shared_ptr<const OpenCollection> opened) {
    if (caller != nullptr && caller->waivers().shard_key && opened->without_key != nullptr)
      opened = opened->without_key;
    collection = std::move(opened);
  }
  // Older shards sort by bytes, whatever the filter says.
  bool ShardsCanSort(std::string_view filter) const {
    return document::Collation::OfFilter(filter).is_simple() ||
           environment->calls->table->Get()->feature_level() >= kOptionsLevel;
  }
  // A driver's write searches as long as the shards answer, unless it has maxTimeMS.
  void SetPatience(const v1::SearchOptions& search) {
    patient = search.of_driver() && caller != nullptr && !caller->deadline();
  }
  // For a request that is sent now.
  MonotonicTime NextDeadline() const { return patient ? clock().Now() + environment->default_deadline : deadline; }
  CallScope Scope() const {
    CallScope scope{collection->id, NextDeadline(), caller, /*may_read_frozen=*/false, writer};
    if (!follows_collection) scope.name_revision = collection->name_revision;
    scope.omits_arrays = !follows_collection && collection->pattern.omits_arrays();
    return scope;
  }
  const Clock& clock() const { return *environment->calls->clock; }
  // $$NOW for a statement that begins now.
  int64_t NowMs() const { return clock().Wall().count(); }
  // The present, for comparisons with hybrid times.
  WallTime HybridPresent() const {
    return environment->hybrid != nullptr ? environment->hybrid->Present() : clock().Wall();
  }
};

// After IsCollectionReplaced(): calls `then` with a context for the collection that has the name now. Never blocks.
void Reopen(StatementContext context, std::string_view name,
            std::function<void(absl::StatusOr<StatementContext>)> then);

// kInvalidArgument: the session does not have 16 bytes, or the statement is negative.
absl::Status CheckRetryId(const v1::RetryId& retry);

}  // namespace terrane::proxy
