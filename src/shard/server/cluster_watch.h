// The threads with which a replica follows the rest of the cluster. They register it with the metadata service, ask how
// switches and transactions in doubt have ended, and fetch old versions from the former owners of chunks.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/runtime/cluster_clock.h"
#include "shard/core.h"
#include "shard/jobs/history_keeper.h"
#include "shard/jobs/outcome_watch.h"
#include "shard/metadata_link.h"
#include "shard/server/attendance.h"
#include "shard/server/server.h"
#include "shard/server/statistics.h"
#include "shard/transaction/doubt_watch.h"
#include "shard/transaction/other_shards.h"

namespace terrane::shard {

// One thread starts and stops it.
class ClusterWatch {
 public:
  // The pointers must outlive this object.
  struct Options {
    const ShardServerOptions* server = nullptr;
    const Core* core = nullptr;
    ClusterClock* clock = nullptr;
    StatisticsCollector* statistics = nullptr;
    MetadataLink* metadata = nullptr;          // for heartbeats
    MetadataLink* outcome_metadata = nullptr;  // for the outcomes of switches
    OtherShards* others = nullptr;             // Stop cancels its calls
    std::string cluster;                       // empty: it is not known yet
    std::string endpoint;                      // of this replica
    // As in Attendance::Options.
    std::function<void(const std::string& cluster)> on_cluster;
    std::function<void(std::vector<std::string>)> on_metadata;
  };

  // Starts the threads. They admit the replica once the metadata service has accepted it. If that refuses the replica, they
  // end the process, unless ShardServerOptions::on_refused objects.
  void Start(const Options& options);
  // Call it only after Start.
  void Stop();
  const Attendance& attendance() const { return *attendance_; }

  // Any thread may call the rest, also before Start, when it has no effect. None of these functions blocks.
  void SendHeartbeat();
  void AskForOutcomes();
  // As in History::Options.
  void OnHistoryWanted();
  void OnHistoryCrowded();
  // As Attendance::Waiting.
  std::string Waiting() const;

 private:
  OtherShards* others_ = nullptr;
  std::unique_ptr<OutcomeWatch> outcomes_;
  std::unique_ptr<DoubtWatch> doubts_;
  std::unique_ptr<HistoryKeeper> history_keeper_;
  std::unique_ptr<Attendance> attendance_;
  // Null until these objects exist. The apply thread and requests use them, and both may run earlier.
  std::atomic<Attendance*> running_attendance_{nullptr};
  std::atomic<OutcomeWatch*> running_outcomes_{nullptr};
  std::atomic<HistoryKeeper*> running_history_keeper_{nullptr};
};

}  // namespace terrane::shard
