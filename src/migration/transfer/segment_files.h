// The segment files that this replica keeps: for its leader, for its own log entries, and for its peers.
//
// An IngestSegment entry names files. Before the leader proposes it, a majority of the voters has the files synced to
// disk, so that any later leader can apply the entry (trap T60). A replica that lacks a file when it applies the entry
// fetches it from a peer. A replica removes a file when every replica has applied the entry, or when its own log no
// longer contains the entry and the replicas that have not applied it are gone. A peer that can still send the entry also has its
// files, and so a replica that stores entries during a whole copy finds them afterwards. If a file is removed too early,
// the replica that lacks it needs a checkpoint, but no data is lost.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/distance.h"
#include "common/runtime/executor.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/peer_replicas.h"
#include "storage/store.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe.
class SegmentFiles {
 public:
  struct Options {
    storage::Store* store = nullptr;                              // must outlive this object
    std::unique_ptr<PeerReplicas> peers;                          // null: the shard has one replica
    std::function<std::string()> endpoint;                        // of this replica, where peers fetch files
    std::function<std::shared_ptr<const Ownership>()> ownership;  // the latest published state
    std::function<Position()> log_first;                          // first position in this replica's log
    // Called when an entry cannot be applied for now because a file is missing. If this replica leads, it should
    // transfer the leadership. May be null.
    std::function<void()> hand_on;
    // Whether a restart would add this file to the store again (shard/state/pending_segments.h). Null: never.
    std::function<bool(std::string_view name)> is_pending;
    // Whether this replica has applied the last entry that can name a file of the index build. Null: never.
    std::function<bool(CopyId, Position build)> build_has_ended;
    // The term of the last entry that this replica has applied. Null: unknown.
    std::function<Term()> applied_term;
    DistanceOf distance_of;                         // of peers; null: all are equally near
    std::chrono::milliseconds hold_timeout{10000};  // how long to wait for a majority
    // If all peers that answer lack a file, the others are waited for this long.
    std::chrono::milliseconds patience{3000};
    std::chrono::milliseconds pause{50};  // between two tries
  };
  explicit SegmentFiles(Options options);
  ~SegmentFiles();  // calls Stop()

  // On the leader, before it proposes an entry that names the files. Returns when a majority of the voters, counting
  // this one, has them synced to disk. The other voters continue to fetch them. Blocks. kUnavailable: no majority in
  // time. kCancelled: `cancelled`, which is called now and then, returned true, or Stop was called. The files of an index
  // have an empty `move`, and get kResourceExhausted if no majority has room.
  absl::Status HoldOnMajority(const MoveRef& move, CopyId copy, std::span<const storage::SegmentFile> files,
                              const std::function<bool()>& cancelled);

  // On a follower, when its leader asks. Fetches missing files. Blocks. STALE_ATTEMPT: the attempt has ended here.
  // kResourceExhausted: the disk has less free space than its reserve.
  absl::StatusOr<terrane::v1::HoldSegmentResponse> Hold(const terrane::v1::HoldSegmentRequest& request);

  // On the apply thread, before the files of an entry are added to the store. Returns OK when all are here, or if there
  // are no peers to ask. Uses the disk's reserve if it must, because a committed entry has to be applied. Blocks until
  // then. Errors:
  //   kCancelled   Stop was called
  //   kNotFound    no replica that answers has the files: this replica needs a checkpoint
  absl::Status Provide(CopyId copy, std::span<const storage::SegmentFile> files);

  // Passes the content of a file from `offset` on to `emit`, until `emit` returns false (kCancelled). kNotFound: there
  // is no such file here.
  absl::Status Read(CopyId copy, const std::string& name, int64_t offset,
                    const std::function<bool(std::string)>& emit) const;

  // Removes files that are no longer needed. Call it regularly, on a thread that may wait for peers and the disk.
  void Tidy();

  // Ends blocked and later calls. Does not wait for them. May be called twice.
  void Stop();

 private:
  struct Holding;  // state of one HoldOnMajority call

  void AskToHold(const std::shared_ptr<Holding>& holding, const PeerReplica& peer, size_t index);
  // Fetches a file if it is not here, and adds its size to `fetched`. kNotFound: no peer has it. Other errors: the last
  // one that a peer caused.
  absl::Status Obtain(CopyId copy, const storage::SegmentFile& file, std::span<const PeerReplica> peers,
                      int64_t* fetched);
  absl::Status FetchFrom(std::span<const PeerReplica> peers, CopyId copy, const storage::SegmentFile& file);
  // The greatest position that all other replicas have applied. One that is gone counts with `cut`.
  Position AppliedByAll(Position cut);
  bool Stopped() const;
  // Returns false if Stop was called meanwhile.
  bool Rest(std::chrono::milliseconds time);

  const Options options_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool stopped_ = false;
  std::set<std::string> fetching_;                                   // names of files; one thread fetches each
  std::multiset<std::string> asked_to_hold_;                         // endpoints, once for each running call
  std::map<ReplicaId, std::pair<Position, MonotonicTime>> applied_;  // as peers last answered; used by Tidy only
  std::unique_ptr<Executor> holders_;  // runs calls of HoldSegment; declared last, so that it ends first
};

// For Store::NewSegment, when the leader of this term restores a backup.
std::string LabelOfRestoredSegment(Term term);

// Whether a segment file that was never added to the store can be removed: its copy is no longer being imported, or its
// attempt has ended. Files of unknown copies are kept, because this replica may lag behind. Pure.
bool IsGarbage(const Ownership& ownership, std::string_view file_name);

}  // namespace terrane::shard
