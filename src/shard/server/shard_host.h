// A replica of a shard without its network: store, applier, log, and the paths of reads and writes.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "absl/hash/hash.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/random.h"
#include "common/limits/retry_limits.h"
#include "common/runtime/executor.h"
#include "common/runtime/timer.h"
#include "raft/replication/replicated_log.h"
#include "shard/core.h"
#include "shard/read/read_path.h"
#include "shard/write/write_brake.h"
#include "shard/write/write_path.h"
#include "shard/write_attempts.h"
#include "storage/store.h"

namespace terrane::shard {

// Thread-safe once the log is open.
class ShardHost {
 public:
  struct Options {
    std::string shard;
    storage::StoreOptions store;
    Clock* clock = Clock::System();
    std::chrono::milliseconds retry_lifetime{kRetryRecordsLast};
    std::function<std::string()> leader_endpoint;  // for NOT_LEADER; may be null
    std::function<void(Term)> on_serving;          // called on the apply thread; may be null
    std::function<void(Term)> on_leader_stop;      // the same
    std::function<void()> before_leading;          // the same; the replica serves when it returns
    // See Applier::Options; may be null. Must not block after Stop was called.
    std::function<absl::Status(CopyId, std::span<const storage::SegmentFile>)> provide_files;
    HybridClock* hybrid = nullptr;  // shared with the server's calls, which bring times; null: its own
    // Simulations give a store and an executor, which must outlive this object. Null: it opens `store` and has a
    // Scheduler.
    storage::Store* given_store = nullptr;
    Executor* given_executor = nullptr;
    uint32_t feature_level = kFeatureLevel;
    History::Options history;
    std::chrono::milliseconds snapshot_lifetime = kUsualSnapshotLifetime;
    Timer* given_timer = nullptr;  // as given_executor
  };

  // Opens the store and loads the state. Returns the errors of storage::Store::Open.
  static absl::StatusOr<std::unique_ptr<ShardHost>> Open(Options options);
  ~ShardHost();

  // Opens the log. From then on this replica may lead and serve; before that requests get NOT_LEADER. Returns the
  // errors of ReplicatedLog::Open.
  absl::Status OpenLog(replication::ReplicatedLog::Options options);
  // The same with a log that is open already and outlives this object.
  void UseLog(replication::ReplicatedLog* log);

  // When it returns, all waiting requests are answered, and no callback runs any more. Blocks. May be called twice.
  void Stop();

  const Core& core() const { return core_; }
  Core* mutable_core() { return &core_; }  // call it before OpenLog
  ReadPath& reads() { return *reads_; }
  WritePath& writes() { return *writes_; }
  storage::Store& store() { return *core_.store; }
  Applier& applier() { return *applier_; }
  Proposer& proposer() { return *proposer_; }

 private:
  explicit ShardHost(Options options);
  // A request waits for entries of others.
  void HurryLog();

  const Options options_;
  HybridClock own_hybrid_;
  HybridClock* const hybrid_;
  OperationCounts counts_;
  WriteBrake brake_;
  CallCounter writes_on_loops_{};
  std::unique_ptr<storage::Store> store_;  // null: a given one
  std::unique_ptr<Applier> applier_;
  std::unique_ptr<Proposer> proposer_;
  std::unique_ptr<Executor> executor_;  // null: a given one
  std::unique_ptr<Latches> latches_;
  EarlyWrites early_writes_{[this] { HurryLog(); }};
  OpenSessions sessions_;
  WriteAttempts attempts_{absl::HashOf(NewUniqueBytes()) / 2};
  Core core_;
  std::unique_ptr<ReadPath> reads_;
  std::unique_ptr<WritePath> writes_;
  std::unique_ptr<Timer> timer_;  // null: a given one
  std::unique_ptr<TransactionPath> transactions_;
  replication::ReplicatedLog* used_log_ = nullptr;
  std::unique_ptr<replication::ReplicatedLog> log_;  // declared last, so destroyed first: it calls all of the above
};

}  // namespace terrane::shard
