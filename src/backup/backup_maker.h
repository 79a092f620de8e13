// What `terrane backup create` does: it begins an archive, resumes its base, or adds the latest changes.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "backup/backup_archive.h"
#include "backup/backup_archive_writer.h"
#include "backup/backup_folder.h"
#include "backup/shard_jobs.h"
#include "client/client.h"

namespace terrane::tools {

struct MadeBackup {
  std::optional<v1::BackupManifest> copy;  // unset: only changes were added
  std::optional<v1::ArchivedBase> base;    // unset: the copy is a backup of format 1
  int64_t changes = 0;                     // that were added
  std::vector<v1::ArchivedBase> pruned;
  int64_t relayed_bytes = 0;  // see ShardJobs
};

struct BackupWishes {
  std::string place;  // for the cluster's status
  bool new_base = false;
  // Set: a base is renewed when it is so old, and removed when no moment within this time needs it.
  std::optional<std::chrono::milliseconds> keep;
  JobWishes jobs;
  // Not 0: the cluster expects a backup after each such pause, and keeps the changes until then.
  std::chrono::milliseconds every{0};
  bool by_schedule = false;
  std::function<void()> noted = nullptr;  // called when the cluster has heard how far the archive reaches
};

// Not thread-safe; calls block.
class BackupMaker {
 public:
  // `call` is for the short calls. `warn` gets what the operator must know, on the caller's thread.
  BackupMaker(client::Client* client, BackupStore* store, BackupWishes wishes, client::CallOptions call, Tell tell,
              std::function<void(const std::string&)> warn);

  // Call it first. Writes nothing if the cluster or the place is of no use.
  absl::Status Begin();
  // False: the cluster has no change streams, so the backup is a single copy of format 1.
  bool archives() const { return archive_.has_value(); }
  // Whether the cluster has the feature level for BackupWishes::every, and for the leases of jobs.proto.
  bool has_jobs() const { return has_jobs_; }
  // As in the archive's manifest. 0: there is none.
  uint64_t writer() const { return archive_ ? archive_->number() : 0; }
  // As of the last Make; see LastGapOf.
  const std::string& gap() const { return gap_; }
  // For the next Make.
  void WishNewBase() { wishes_.new_base = true; }
  // The cluster expects no further backup.
  absl::Status End();
  // Afterwards the backup has every write that was acknowledged before the call. An archive gets a new base if it has none,
  // if that is wished, or if the cluster no longer has the changes since its end. For an archive the call may be repeated, also after an error.
  absl::StatusOr<MadeBackup> Make();
  // Waits between two backups to an archive. Meanwhile the cluster removes no shard whose changes the archive lacks.
  // `sleep` waits for the given time, or returns false at once to end the pause. Returns false then.
  bool Pause(std::chrono::milliseconds length, const std::function<bool(std::chrono::milliseconds)>& sleep);

 private:
  absl::StatusOr<MadeBackup> ExtendArchive();
  // kOutOfRange: a new base is needed.
  absl::Status ContinueBase(const v1::ArchivedBase& base);
  bool WantsNewBase(const v1::ArchivedBase& last) const;
  absl::Status AddChanges(bool tells);
  absl::Status AddChangesTo(const v1::ArchivedBase& base, const std::function<absl::Status(int64_t)>& stored);
  absl::Status BeginBase(const v1::BackupArchive& archive);
  absl::StatusOr<v1::BackupManifest> CopyThroughCommand(const v1::ArchivedBase& base, const Tell& tell);
  absl::StatusOr<v1::BackupManifest> CopyByShards(const v1::ArchivedBase& base, const Tell& tell);
  absl::Status KeepPieces(const v1::ArchivedBase& base, const google::protobuf::Message& pieces, uint32_t files);
  absl::StatusOr<v1::BackupManifest> CopyWhileArchiving(const v1::ArchivedBase& base);
  absl::StatusOr<v1::BackupManifest> FinishBase(const v1::ArchivedBase& base);
  // Returns the bases that are gone. It only warns of files that it cannot remove.
  absl::StatusOr<std::vector<v1::ArchivedBase>> Prune(std::chrono::milliseconds keep);
  void TellCluster(const MadeBackup& made);
  // Tells the cluster how far the archive reaches.
  absl::Status NoteArchive();

  client::Client& client_;
  BackupStore& store_;
  BackupWishes wishes_;
  const client::CallOptions call_;
  const Tell tell_;
  const std::function<void(const std::string&)> warn_;
  std::optional<ArchiveWriter> archive_;
  std::optional<ShardJobs> jobs_;                       // with archive_
  std::chrono::steady_clock::time_point next_removal_;  // of files that the store has refused to remove
  std::string gap_;
  bool has_jobs_ = false;
  bool has_checked_files_ = false;
  bool extends_previous_ = true;  // while a base is copied, so that the two leave no gap
  int64_t changes_ = 0;           // of this Make
};

}  // namespace terrane::tools
