// Closes the whole MongoDB deployment to the application, with setUserWriteBlockMode. Users with the role `root` or
// `restore` pass, and so does the tool.
#pragma once

#include <cstdint>
#include <optional>

#include "tools/cutover/mongodb/deadlock_watch.h"
#include "tools/cutover/mongodb/marker.h"

namespace terrane::cutover::mongodb {

// Not thread-safe. Every call may be repeated.
class WriteBlock {
 public:
  WriteBlock(Deployment mongodb, Marker& marker) : mongodb_(mongodb), marker_(marker) {}

  // For a block that an earlier tool may have left under way. Watches for deadlocks until MongoDB is open or closed.
  void Watch();
  // The block waits for open transactions, and in a sharded cluster so do all other requests. So this waits for old ones
  // beforehand. kDeadlineExceeded names one that is still open after two seconds.
  absl::Status AwaitTransactions();
  // Returns the cluster's time after the block. kDeadlineExceeded: open transactions were in the way.
  absl::StatusOr<int64_t> Close();
  absl::StatusOr<bool> IsClosed();
  // Leaves a block alone that this cutover has not asked for.
  absl::Status Open();

 private:
  // Describes the oldest one; empty: there is none.
  absl::StatusOr<std::string> OldTransaction();

  const Deployment mongodb_;
  Marker& marker_;
  std::optional<DeadlockWatch> watch_;
};

}  // namespace terrane::cutover::mongodb
