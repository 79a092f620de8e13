// Runs the jobs of a backup or a restore on the shards (backup_jobs.proto). Stores and fetches the files of a shard that cannot
// use the place itself.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "backup/backup_folder.h"
#include "client/client.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"

namespace terrane::tools {

struct JobWishes {
  int64_t bytes_per_second = 0;  // for each shard; 0: no limit
  bool through_command = false;  // the shards do not learn the place
};

// Whether a later attempt may succeed without the operator's help.
bool IsPassingBackupError(const absl::Status& status);

// Thread-safe; calls block.
class ShardJobs {
 public:
  using Take = std::function<absl::Status(v1::JobNews&)>;

  // `writer` is that of the archive's manifest. `call` is for the short calls; its deadline is also the patience of Repeat.
  ShardJobs(client::Client* client, BackupStore* store, uint64_t writer, JobWishes wishes, client::CallOptions call)
      : client_(*client), store_(*store), writer_(writer), wishes_(wishes), call_(std::move(call)) {}

  // Fills in the request's job, and runs it once. `take` gets each news; its error ends the job.
  template <typename Request>
  absl::Status Run(const std::string& shard, uint32_t base, Request request, const Take& take) {
    *request.mutable_job() = NewJob(shard, base);
    return Follow(request, request.job(), take);
  }

  // Calls `attempt` again after passing errors. It sets its argument if it has advanced, which renews the patience.
  absl::Status Repeat(const std::function<absl::Status(bool* advanced)>& attempt) const;

  // Divides the files among these shards. `checked` gets sizes, on any thread.
  absl::StatusOr<v1::CheckedFiles> Check(const std::vector<std::string>& shards, uint32_t base,
                                         v1::CheckFilesRequest request,
                                         const std::function<absl::Status(int64_t)>& checked);

  // Of the files of shards that have passed through this process.
  int64_t relayed_bytes() const { return relayed_bytes_; }
  // For a line of progress: " (3 GB through this command)", or nothing.
  std::string Detour() const;
  // What the operator must know, and was not told yet.
  std::vector<std::string> TakeWarnings();

 private:
  struct Known {
    uint32_t failures = 0;
    MonotonicTime unreachable_until{0};
  };

  v1::BackupJob NewJob(const std::string& shard, uint32_t base);
  absl::Status Follow(const google::protobuf::Message& request, const v1::BackupJob& job, const Take& take);
  absl::Status Relay(const v1::BackupJob& job, const v1::JobNews& news);
  void NoteUnreachable(const v1::BackupJob& job, const std::string& why);
  absl::StatusOr<v1::CheckedFiles> CheckPart(const std::string& shard, uint32_t base, const v1::CheckFilesRequest& part,
                                             const std::function<absl::Status(int64_t)>& checked);

  client::Client& client_;
  BackupStore& store_;
  const uint64_t writer_;
  const JobWishes wishes_;
  const client::CallOptions call_;
  std::atomic<int64_t> relayed_bytes_{0};
  Mutex mutex_;
  std::map<std::string, Known> shards_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> warnings_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::tools
