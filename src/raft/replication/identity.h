// Identifies a replica's directory: the files LOCK, identity and peers (docs/internals/data-layout.md, "A replica's directory").
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/replication/file_system.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

// Identifies a directory and one start of it. `start` (common/start_number.h) changes with each start and is synced
// before the replica answers anything. So a peer that knows a later start recognizes an old copy of the disk, which
// must not vote (trap T51).
struct StartId {
  uint64_t incarnation = 0;  // random; chosen when the directory is created
  uint64_t start = 0;
  friend bool operator==(const StartId&, const StartId&) = default;
};

// Whether the replica of a damaged directory can expect its data from another voter. Groups grow and shrink, so the settings
// of the process, `members` and `join`, count only as far as the directory no longer tells. Changes nothing.
bool HasOtherVoters(FileSystem* file_system, const std::filesystem::path& path, ReplicaId replica, size_t members,
                    bool join);

// An open directory. Locked until this object is destroyed.
class ReplicaDirectory {
 public:
  // Opens a directory and raises its start number. Creates the directory if it is missing or empty: for a founding
  // member or, with `join`, for a replica that joins the group. Errors:
  //   kFailedPrecondition  the directory is in use, belongs to another cluster, group or replica, has a newer format,
  //                        or is not empty and has no identity file
  //   kDataLoss            the identity file is damaged
  static absl::StatusOr<std::unique_ptr<ReplicaDirectory>> Open(FileSystem* file_system,
                                                                const std::filesystem::path& path,
                                                                const Identity& identity, bool join = false);

  const StartId& start() const { return start_; }
  // Whether the directory was created with the group. The group's first configuration names no directories. Otherwise
  // the replica votes only if a configuration names this directory.
  bool founder() const { return founder_; }
  // False until LogMade(): there is no log yet, or a crash has interrupted its creation, and the content of log/ is to
  // be ignored.
  bool log_made() const { return log_made_; }
  // Call it when the log exists and is synced. Durable on return.
  absl::Status LogMade();

  std::filesystem::path log() const { return path_ / "log"; }
  std::filesystem::path checkpoints() const { return path_ / "checkpoints"; }

  // --- Peers: the greatest known start of each. Thread-safe. ---
  // The known start of a peer; zeros: none.
  StartId Known(ReplicaId peer) const;
  // Notes the start of a peer, if it is new; in memory only. kFailedPrecondition: the peer uses an old copy of its
  // disk, or another disk; the message says which. `renewed`: the group has accepted the peer with this directory, so
  // it replaces what was known.
  absl::Status Hear(ReplicaId peer, const StartId& start, bool renewed = false);
  // Makes all that was heard durable. Blocks, but holds up no other function. One call at a time.
  absl::Status StorePeers();
  // The start of a peer that is durable; zeros: none.
  StartId Stored(ReplicaId peer) const;

 private:
  ReplicaDirectory(FileSystem* file_system, std::filesystem::path path, Identity identity);
  absl::Status Load();
  absl::Status Save();
  absl::Status LoadPeers();

  FileSystem* const file_system_;
  const std::filesystem::path path_;
  const Identity identity_;
  std::unique_ptr<FileLock> lock_;
  StartId start_;
  bool founder_ = true;
  bool log_made_ = false;
  mutable std::mutex peers_mutex_;
  std::map<ReplicaId, StartId> peers_;
  std::map<ReplicaId, StartId> stored_peers_;
};

}  // namespace terrane::replication
