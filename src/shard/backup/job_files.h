// How a job of a backup or a restore reaches the archive: by itself if it can, and otherwise through the command.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "storage/archive/shard_files.h"

namespace terrane::shard {

// The stream of a job. Both may be called on any thread.
struct JobLink {
  std::function<bool(terrane::v1::JobNews)> tell;  // may block. False: the command has gone
  std::function<bool()> cancelled;
};

// The files that commands send to the jobs of this replica. Thread-safe.
class SuppliedFiles {
 public:
  // Asks the command, and waits.
  absl::StatusOr<std::string> Ask(uint64_t job, const std::string& name, const JobLink& link);
  // kNotFound: no job waits for it.
  absl::Status Supply(const terrane::v1::SupplyFileRequest& file);

 private:
  Mutex mutex_;
  ConditionVariable supplied_;
  std::multimap<std::pair<uint64_t, std::string>, std::optional<std::string>> wanted_ ABSL_GUARDED_BY(mutex_);
};

// Thread-safe. All calls block, and end with kCancelled when the command has gone.
class JobFiles final : public archive::ShardFileSource {
 public:
  enum class Use {
    kWrite,
    kRead,
    kReadDirectly,  // fails where kRead would ask the command
  };
  // All must outlive this object.
  JobFiles(const terrane::v1::BackupJob* job, archive::Seal seal, Use use, const JobLink* link, SuppliedFiles* supplied)
      : ShardFileSource(std::move(seal), job->base()), job_(*job), use_(use), link_(*link), supplied_(*supplied) {}

  // Stores a new file whose name begins with `stem`. Sets the name, the sizes and the checksum in `file`.
  absl::Status Write(std::string_view stem, std::string_view content, terrane::v1::ShardFile* file);
  absl::Status Tell(terrane::v1::JobNews news) const;
  absl::Status TellProgress(int64_t bytes) const;
  absl::Status CheckWanted() const;
  // Whether the command was told that this shard cannot use the place.
  bool is_unreachable() const;

 private:
  absl::StatusOr<std::string> Fetch(const std::string& name) override;
  std::string PathOf(const std::string& name) const override;
  // Null: the files must pass through the command.
  archive::BackupStore* Store();
  absl::Status OpenStore();
  void GiveUpStore(const absl::Status& why);
  // Fails if the job should end. After another error, the command takes over.
  absl::Status NoteUseOfStore(const absl::Status& outcome);
  absl::Status KeepToRate(size_t bytes);

  const terrane::v1::BackupJob& job_;
  const Use use_;
  const JobLink& link_;
  SuppliedFiles& supplied_;
  std::once_flag opened_;
  std::unique_ptr<archive::BackupStore> store_;
  std::atomic<bool> has_used_store_{false};
  mutable Mutex mutex_;
  bool is_unreachable_ ABSL_GUARDED_BY(mutex_) = false;
  uint32_t files_ ABSL_GUARDED_BY(mutex_) = 0;
  MonotonicTime paid_until_ ABSL_GUARDED_BY(mutex_) = Clock::System()->Now();
};

}  // namespace terrane::shard
