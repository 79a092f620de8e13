// The target's part of a move: copying, following the oplog, verifying and completing. The move service passes the
// coordinator's steps to it; ImportManager implements it.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "migration/ownership/ownership.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Called only while this replica leads. All progress is in the shard's log and visible in the ownership
// (Applier::View), so a new leader continues where the last one stopped.
class ImportController {
 public:
  virtual ~ImportController() = default;

  // Starts the import of a prepared copy if it is not running, and returns its progress. Does not block.
  virtual absl::StatusOr<terrane::v1::ImportStatus> Import(const terrane::v1::ImportStep& step) = 0;
  // The same for the verification.
  virtual absl::StatusOr<terrane::v1::VerifyStatus> Verify(const terrane::v1::VerifyStep& step) = 0;
  // Applies the source's last entries up to F and proposes K with them. Blocks until K is applied or refused, or until
  // `deadline`. Returns kAlready if K was applied before.
  virtual absl::StatusOr<EntryResult> Complete(const terrane::v1::CompleteStep& step, MonotonicTime deadline) = 0;

  // An attempt has ended: stops its work, which the shard would refuse anyway. Does not block.
  virtual void AttemptEnded(const MoveRef& move, CopyId copy) = 0;
  // Stops all work, including running calls of Complete(), and waits for its threads. May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::shard
