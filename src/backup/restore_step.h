// The step of the metadata service that has the collections of a restore, and keeps them closed to applications until
// they are complete (docs/internals/steps.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "backup/backup_folder.h"
#include "client/client.h"
#include "common/base/mutex.h"
#include "common/runtime/periodic.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::tools {

// Connects the work of a restore with its job. Thread-safe.
class RestoreSteering {
 public:
  // For the work. Blocks while an operator has paused the job. kFailedPrecondition: the job was cancelled.
  absl::Status Tell(const std::string& line, const tools::Tell& tell);
  std::string progress() const;
  void Hear(const v1::RenewStepResponse& wish);

 private:
  mutable Mutex mutex_;
  ConditionVariable heard_;
  std::string progress_ ABSL_GUARDED_BY(mutex_) = "beginning";
  v1::RenewStepResponse wish_ ABSL_GUARDED_BY(mutex_);
};

// Below feature level 21 there are no steps. Then no call does anything, and `id` and `writer` are 0.
// Not thread-safe. Calls block.
class RestoreStep {
 public:
  // `present`: the catalog of the cluster.
  RestoreStep(client::Client* client, const v1::Catalog& present, client::CallOptions call, RestoreSteering* steering);
  // Gives up a step that has begun and is not complete. The collections of a whole restore then stay closed, and those
  // of a part are dropped. If the cluster does not answer, it does the same when the lease ends.
  ~RestoreStep();
  RestoreStep(const RestoreStep&) = delete;
  RestoreStep& operator=(const RestoreStep&) = delete;

  // That of an unfinished restore of a whole backup; nullopt: there is none.
  absl::StatusOr<std::optional<v1::CatalogStep>> FindEarlier();
  // Renews the lease from now on. A whole restore takes the collections of the earlier one, and so ends that.
  absl::Status Begin(v1::CatalogStep::Kind kind, const std::string& what);
  // For a collection that the step has not created.
  absl::Status Close(uint32_t collection);
  // kAborted: the step has ended. For changes that the step does not fence.
  absl::Status CheckOpen() { return Renew(call_); }
  // Opens the collections of a whole restore. Each one of a part opens with its rename.
  absl::Status Keep();

  uint64_t id() const { return id_; }
  // Only writes with this number pass the gates of the collections that the step has created.
  uint64_t writer() const { return writer_; }

 private:
  absl::Status Renew(const client::CallOptions& call);
  absl::StatusOr<v1::CatalogStep> Change(v1::StepChange::Action action, v1::StepChange change,
                                         const client::CallOptions& call);

  client::Client& client_;
  const client::CallOptions call_;
  RestoreSteering& steering_;
  const uint64_t id_;
  uint64_t writer_ = 0;
  std::optional<Periodic> renewals_;  // set while the step is open
};

}  // namespace terrane::tools
