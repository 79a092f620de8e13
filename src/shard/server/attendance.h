// Keeps the shard known to the metadata service. This replica registers until that succeeds; then the leader sends
// heartbeats. Their answers also tell which old moves the shard can forget. A shard's only voter has no peers that
// could recognize an outdated copy of its directory, so it asks the metadata service (trap T51).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/runtime/cluster_clock.h"
#include "common/runtime/periodic.h"
#include "shard/core.h"
#include "shard/metadata_link.h"
#include "shard/server/statistics.h"

namespace terrane::shard {

class Attendance {
 public:
  struct Options {
    std::string endpoint;  // of this replica
    ReplicaId replica;
    terrane::v1::RegisterShardRequest registration;  // `cluster` may be empty
    // Called when the directory is new, after the metadata service has named the cluster. Opens the log before it
    // returns; the next registration then names the directory. All these functions run on the thread of the heartbeats.
    std::function<void(const std::string& cluster)> on_cluster;
    // The metadata service has accepted this directory. Called once.
    std::function<void()> on_admitted;
    // The metadata service has refused this directory: it is an old copy (trap T51) or belongs elsewhere.
    std::function<void(const absl::Status&)> on_refused;
    // The shard was removed from the cluster while this replica ran. Null: on_refused is called.
    std::function<void(const absl::Status&)> on_removed;
    // The metadata service has named the addresses of its nodes. Called with each answered heartbeat.
    std::function<void(std::vector<std::string>)> on_metadata;
    std::chrono::milliseconds interval{1000};
    ClusterClock* cluster_clock = nullptr;  // null: as if the metadata service compared no clocks
  };

  // All arguments must outlive this object.
  Attendance(const Core* core, MetadataLink* metadata, StatisticsCollector* statistics, Options options);
  ~Attendance() { Stop(); }

  // The wall time of this process, if it can be trusted to decide what has expired. It can if the majority of clocks
  // confirms it, and if it agreed with the metadata leader's at the last answered heartbeat and has not jumped since.
  // Otherwise returns nothing until the next answered heartbeat; the same after the start and after each Poke. Use the
  // returned time, and do not read the clock again.
  std::optional<WallTime> TrustedWall() const;

  // By db.fsyncLock(), as of the last answered heartbeat.
  bool WritesAreLocked() const { return writes_are_locked_; }

  // A continuous backup still needs the changes after this time. 0: there is none. Until the metadata service has answered, all
  // changes count as needed.
  WallTime ArchivedUntil() const { return WallTime(archived_ms_.load()); }

  // Why the metadata service has not accepted this replica yet, for people. Empty: it has, or was not asked.
  std::string Waiting() const {
    std::lock_guard lock(waiting_mutex_);
    return waiting_;
  }

  // This replica has become the leader. Sends a heartbeat at once, and trusts the clock only after its answer, so that
  // a wrong clock expires nothing (trap T44). Does not block.
  void Poke() {
    wall_at_zero_ms_ = kUnknown;
    loop_->Poke();
  }
  // Cancels calls to the metadata service and waits for the thread. May be called twice.
  void Stop();

 private:
  void Run();
  void Register();
  void Beat();
  // A replica of a removed shard is left without a leader, whose heartbeat would tell it. So it asks by itself.
  void AskIfRemoved();
  // Followers must hear of that too, and they send no heartbeats.
  void AskIfCertificatesAreBound();
  // A follower must keep the same changes as its leader, because it may do the work of a backup, or take over.
  void AskAboutBackups();
  absl::StatusOr<terrane::v1::RegisterShardResponse> Ask();
  // Returns whether the answer says so, after calling on_removed.
  bool EndIfRemoved(const absl::Status& answer);
  // Removes what the shard remembers about moves with smaller ids, which the metadata service has forgotten.
  void ForgetMoves(MigrationId below);
  // The cluster was raised to this feature level. Raises the shard's log too, once all replicas know the level.
  void RaiseLevel(uint32_t level);
  // Logs the locks of db.fsyncLock(), if they have changed. The next heartbeat confirms them.
  void FollowLocks(const terrane::v1::FsyncLocks& locks);
  terrane::v1::ShardReplica* AddMember(const replication::MemberStatus& member,
                                       google::protobuf::RepeatedPtrField<terrane::v1::ShardReplica>* to) const;

  const Core* const core_;
  MetadataLink* const metadata_;
  StatisticsCollector* const statistics_;
  const Options options_;
  bool registered_ = false;
  bool complained_ = false;  // the failed registration was logged
  bool refused_ = false;
  bool beat_failed_ = false;        // the last one; it was logged
  MonotonicTime next_question_{0};  // for AskIfRemoved
  MonotonicTime next_binding_question_{0};
  MonotonicTime next_backup_question_{0};
  bool clock_was_off_ = false;  // at the last answered heartbeat; it was logged
  // What the wall clock showed when the monotonic clock was 0, computed at the last answered heartbeat. kUnknown if the
  // clocks did not agree with the metadata service's.
  static constexpr int64_t kUnknown = std::numeric_limits<int64_t>::min();
  std::atomic<int64_t> wall_at_zero_ms_{kUnknown};
  // A ForgetMoves entry was proposed and not yet answered. Shared with its callback, which may come after this object
  // is gone.
  const std::shared_ptr<std::atomic<bool>> forgetting_ = std::make_shared<std::atomic<bool>>(false);
  const std::shared_ptr<std::atomic<bool>> raising_ =
      std::make_shared<std::atomic<bool>>(false);  // the same: RaiseLevel
  std::atomic<bool> writes_are_locked_{false};
  std::atomic<int64_t> archived_ms_{1};
  mutable std::mutex waiting_mutex_;
  std::string waiting_;
  std::unique_ptr<Periodic> loop_;
};

}  // namespace terrane::shard
