// What the parts of a shard server share. ShardServer (or a test) owns the objects; they outlive all users.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/histogram.h"
#include "common/limits/retry_limits.h"
#include "common/runtime/call_counter.h"
#include "common/runtime/executor.h"
#include "common/runtime/scheduler.h"
#include "common/runtime/timer.h"
#include "migration/transfer/added_latency.h"
#include "migration/transfer/read_samples.h"
#include "shard/load_meter.h"
#include "shard/open_sessions.h"
#include "shard/state/applier.h"
#include "shard/state/early_writes.h"
#include "shard/state/latches.h"
#include "shard/state/proposer.h"
#include "storage/store.h"

namespace terrane::shard {

class Pacer;
class TransactionPath;
class TransactionStatement;
class WindowLeases;
class WriteAttempts;
class WriteBrake;

// What this replica has served since it started; for statistics.
struct OperationCounts {
  std::atomic<uint64_t> reads{0};
  std::atomic<uint64_t> writes{0};
  Histogram foreground_us;  // recent durations of requests for documents
  RequestLatencies paced;   // the same, for the pacer of moves
  ReadSamples samples;
  LoadMeter load;
};

struct Core {
  std::string shard;  // this shard's name
  Clock* clock = Clock::System();
  storage::Store* store = nullptr;
  Applier* applier = nullptr;
  Proposer* proposer = nullptr;
  Latches* latches = nullptr;
  EarlyWrites* early_writes = nullptr;
  OpenSessions* sessions = nullptr;
  WriteAttempts* attempts = nullptr;
  Executor* executor = nullptr;            // runs requests
  CallCounter* writes_on_loops = nullptr;  // those that the log has answered, until their loop has continued them
  Timer* timer = nullptr;
  WriteBrake* brake = nullptr;
  OperationCounts* counts = nullptr;
  WindowLeases* leases = nullptr;  // null: chunks serve without them
  Pacer* pacer = nullptr;          // null: nothing slows long scans down
  TransactionPath* transactions = nullptr;
  // Called when a request knows a newer owner than this shard. Makes the shard ask the metadata service. Must not
  // block.
  std::function<void()> ask_metadata;
  // The members have changed. Makes the leader tell the metadata service. Must not block. May be null.
  std::function<void()> report_members;
  // Asks another shard which transactions it has prepared. Blocks. Null: no shard answers.
  std::function<absl::StatusOr<terrane::v1::ListPreparedResponse>(const std::string& shard)> list_prepared;
  // Called when the disk has no room for a write of this size. Returns true if another replica may have room, so the
  // client should look for a new leader (space_watch.h). Null: there is none. Must not block.
  std::function<bool(uint64_t needed)> hand_on_for_space;
  // The replicas differ in the chunk with this key, so this one should check its documents. Must not block. May be null.
  std::function<void(CopyId, const std::string& key)> check_first;
  // How long a retry record is kept.
  std::chrono::milliseconds retry_lifetime{kRetryRecordsLast};
  // How long a snapshot without a transaction can be read.
  std::chrono::milliseconds snapshot_lifetime = kUsualSnapshotLifetime;
};

// An operation calls CallState::Check once for this many documents.
inline constexpr int kCheckEvery = 256;

// What an operation knows about its gRPC call.
struct CallState {
  std::optional<MonotonicTime> deadline;
  std::function<bool()> cancelled;  // null: the call cannot be cancelled
  // False: this thread must not block. An operation on a single document that needs the disk ends with kAborted and has
  // changed nothing. Repeat it on a worker.
  bool may_block = true;
  TransactionStatement* statement = nullptr;  // set: the operation is a part of a transaction
  uint32_t user = 0;                          // as in v1::Route
  storage::Reach reach() const { return may_block ? storage::Reach::kDisk : storage::Reach::kMemory; }

  // Returns kDeadlineExceeded or kCancelled if the client no longer waits. Call it before work and during long work.
  // A long request waits here for its turn (common/scheduler.h).
  absl::Status Check(const Clock& clock) const {
    Scheduler::TakeTurn(user, deadline, cancelled);
    if (cancelled && cancelled()) return absl::CancelledError("the call was cancelled");
    if (deadline && clock.Now() >= *deadline) return absl::DeadlineExceededError("the deadline has passed");
    return absl::OkStatus();
  }
};

// Ends an operation. Called exactly once, on any thread.
using DoneCallback = std::function<void(absl::Status)>;

}  // namespace terrane::shard
