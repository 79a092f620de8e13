// Adds catalogs and files of changes to a base, and counts them in the manifest.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "backup/backup_archive_writer.h"
#include "client/client.h"
#include "common/base/hybrid_clock.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::tools {

// Opens a stream of all changes. Its `complete_time` is later than every write that was applied before.
absl::StatusOr<v1::ReadChangesResponse> OpenChanges(client::Client& client, const client::CallOptions& call);

// Without a KeySwitch, a base ends before the switch of a resharding. A shard with a slow clock may give the first new
// writes earlier times.
inline int64_t LastMomentBeforeResharding(uint64_t switch_time) {
  return (WallOfHybrid(switch_time) - HybridClock::kMaxAhead).count();
}

// Not thread-safe; calls block.
class BaseRecorder {
 public:
  using Count = std::function<void(v1::ArchivedBase&)>;

  BaseRecorder(client::Client* client, ArchiveWriter* archive, v1::ArchivedBase base, const client::CallOptions* call)
      : client_(*client), archive_(*archive), call_(*call), base_(std::move(base)) {}

  const v1::ArchivedBase& base() const { return base_; }
  // Stores the catalog if it has changed. Returns a moment after it was read.
  absl::StatusOr<int64_t> SaveCatalog();
  // Stores the file unless it is empty. Then lets the base reach `until_ms`, and calls `count` for the rest.
  absl::Status SaveChanges(v1::ArchivedChanges* file, int64_t until_ms, const Count& count);

 private:
  absl::Status Record(const Count& change);

  client::Client& client_;
  ArchiveWriter& archive_;
  const client::CallOptions& call_;
  v1::ArchivedBase base_;
};

}  // namespace terrane::tools
