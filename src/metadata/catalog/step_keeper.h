// Serves the owners of steps (v1::CatalogStep), and finishes or undoes the steps whose owners have gone. Works on the
// leader. All but the leases follows from the stored state, so a new leader continues where the last one was.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"
#include "metadata/catalog/step_leases.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::rpc {
class ChannelPool;
}

namespace terrane::metadata {

class IndexBackend;
class Node;
class State;

// Thread-safe. All but Renew may block. The arguments must outlive this object.
class StepKeeper {
 public:
  StepKeeper(Node* node, const IndexBackend* indexes, rpc::ChannelPool* pool)
      : node_(*node), indexes_(*indexes), pool_(pool) {}

  void Start();
  void Stop() { loop_.Stop(); }

  // cluster.proto describes these two.
  absl::Status Serve(const v1::CatalogStepRequest& request, v1::CatalogStepResponse* response, MonotonicTime deadline);
  absl::Status Renew(uint64_t step);

  // Call it before a request that belongs to no step gives a collection this name. If an open transaction has created
  // one, that transaction loses it, as in MongoDB. But if both want a bare one (step_table.h), it stays for both.
  // kUnavailable: the transaction is committing.
  absl::Status MakeWay(const std::string& name, bool wants_bare, MonotonicTime deadline);
  // Call it before a resharding, which would copy the indexes that open transactions have given this collection. It undoes
  // those transactions. The state refuses the resharding if one is left.
  absl::Status UndoIndexesOf(const std::string& name, MonotonicTime deadline);

 private:
  void Round(std::chrono::nanoseconds passed);
  // Lifts the locks of fsyncLock whose steps have ended before they were confirmed.
  absl::Status LiftAbandonedLocks();
  absl::Status Serve(const v1::StepChange& change, const std::string& request_id, v1::CatalogStepResponse* response,
                     MonotonicTime deadline);
  // Returns false while another transaction still has the collection.
  absl::StatusOr<bool> Contest(const v1::CatalogStepRequest::Contest& contest, bool wants_bare, MonotonicTime deadline);
  // Ends a COMMITTING step if its transaction has an outcome. `gives_up`: if it has none, it is aborted.
  absl::Status Settle(const v1::CatalogStep& step, bool gives_up, MonotonicTime deadline);
  absl::Status Undo(uint64_t id, v1::CatalogStep::Stage stage, MonotonicTime deadline);
  // Does nothing unless the step is UNDOING.
  absl::Status EndUndo(uint64_t id, MonotonicTime deadline);
  absl::Status AwaitShards(const v1::CatalogStep& step, MonotonicTime deadline) const;

  Node& node_;
  const IndexBackend& indexes_;
  rpc::ChannelPool* const pool_;
  Mutex mutex_;
  StepLeases leases_ ABSL_GUARDED_BY(mutex_);
  Term term_ ABSL_GUARDED_BY(mutex_);  // of the leases
  LoopThread loop_;
};

// Adds what `terrane status` says about restores and steps.
void WarnOfSteps(const State& state, v1::StatusResponse* status);

}  // namespace terrane::metadata
