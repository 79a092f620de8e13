// A proxy's side of a step that closes collections or half makes them (docs/internals/steps.md).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "cluster/routing/chunk_map.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "net/frames/call.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {

struct StatementEnvironment;

// Renews the lease from Begin until Keep or Undo, while it exists. Afterwards the metadata service ends the step, if
// that is still needed. Thread-safe; never blocks. Each `done` is called on any thread.
class StepOwner : public std::enable_shared_from_this<StepOwner> {
 public:
  // Null: the cluster's feature level has no steps yet. `environment` must outlive the owner.
  static std::shared_ptr<StepOwner> New(const StatementEnvironment* environment);
  StepOwner(const StatementEnvironment* environment, uint64_t id) : environment_(*environment), id_(id) {}

  uint64_t id() const { return id_; }
  // `step` needs no id. `look` runs on the timer's thread before each renewal, and may end the step.
  void Begin(v1::CatalogStep step, const frames::Done& done, std::function<void(StepOwner&)> look = nullptr);
  // The next three fail with STEP_ENDED if the step has ended.
  // Returns when the shards hold the writes to this collection.
  void Close(CollectionId collection, const frames::Done& done);
  // Call it before the first commit is sent.
  void Commit(CollectionId primary_collection, const std::string& shard_key, const std::string& id,
              const frames::Done& done);
  void Keep(const frames::Done& done);
  // After Commit, call it only when the transaction is aborted for good.
  void Undo(const frames::Done& done);

  // The collections that a transaction has created, shares or has given an index.
  void Note(CollectionId collection);
  std::set<CollectionId> noted() const;

 private:
  void Change(v1::StepChange::Action action, v1::StepChange change, const frames::Done& done);
  void RenewLater(std::function<void(StepOwner&)> look);
  bool has_ended() const;

  const StatementEnvironment& environment_;
  const uint64_t id_;
  mutable Mutex mutex_;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
  std::set<CollectionId> noted_ ABSL_GUARDED_BY(mutex_);
};

// Whether the step of an open transaction has this collection, as far as this proxy knows. `routes` may be null.
bool IsOfOpenTransaction(const routing::CollectionRoutes* routes);

// Sends a request about steps to the metadata service. Never blocks.
void AskAboutSteps(const StatementEnvironment& environment, v1::CatalogStepRequest request,
                   std::function<void(absl::Status, const v1::CatalogStepResponse&)> then);
// Asks until the contest is decided, and then refreshes the routes. Never blocks.
void Contest(const StatementEnvironment& environment, const v1::CatalogStepRequest::Contest& contest,
             MonotonicTime deadline, const frames::Done& done);

}  // namespace terrane::proxy
