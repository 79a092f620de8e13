// The gRPC service ShardExport, from which the target of a move reads. Any replica serves it.
//
// Segments and hashes run on a few threads of low priority. Requests for the oplog have threads of their own, because
// writers may be waiting for them. A request that waits for new entries occupies a thread but no processor time.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

#include "common/base/clock.h"
#include "common/runtime/machine_cores.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/pacer.h"
#include "migration/transfer/read_samples.h"
#include "storage/store.h"
#include "terrane/v1/shard.pb.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

struct ExportOptions {
  storage::Store* store = nullptr;                              // must outlive the service
  std::function<std::shared_ptr<const Ownership>()> ownership;  // the latest published state; thread-safe
  // Called for requests that only a follower should serve (kFromFollowerKey). Returns an error if this replica leads,
  // or has lost contact with its leader. Null: always serve.
  std::function<absl::Status()> follows;
  // Greatest position known to be committed. A target that reads from a lagging replica needs it to know the true lag.
  // Null: use the applied position.
  std::function<Position()> committed;
  // Sets what goes with a write fence: OplogBatch.locks and key_changes. Null: the shard has neither.
  std::function<void(const terrane::v1::ReadOplogRequest&, terrane::v1::OplogBatch*)> hand_over;
  Pacer* pacer = nullptr;          // null: nothing slows exports down
  ReadSamples* samples = nullptr;  // null: no reads are mirrored
  ReplayRead replay;
  int bulk_threads = 2 * ThreadsForBackground();  // they wait for the pace, so each move needs one
  int oplog_threads = 2 * ThreadsForBackground();
  // A ReadOplog call ends after reading this much of the oplog, of any chunk, or after this much time on a slow disk.
  // Otherwise a quiet chunk on a busy shard would never get an answer, and a caller that gives up would lose all
  // progress.
  int64_t oplog_scan_bytes = 32 << 20;
  std::chrono::milliseconds oplog_scan_time{1000};
  // Requests may ask to wait at most this long.
  std::chrono::milliseconds max_wait{5000};
  // While a call hashes a long sub-range, it sends a message after this time, so that the target knows that it works.
  std::chrono::milliseconds hash_repeat{1000};
  const Clock* clock = Clock::System();
};

class ExportService {
 public:
  static std::unique_ptr<ExportService> Make(ExportOptions options);
  virtual ~ExportService() = default;  // call Stop() before

  virtual grpc::Service* service() = 0;
  // What this service has sent since it started.
  virtual terrane::v1::ExportCounters Counters() const = 0;
  // Ends waiting requests and refuses later ones. Call it before the server shuts down.
  virtual void Stop() = 0;
};

}  // namespace terrane::shard
