// What an import needs from the shard in which it runs.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/pacer.h"
#include "migration/transfer/peer_replicas.h"
#include "migration/transfer/read_samples.h"
#include "storage/store.h"
#include "terrane/v1/shard.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

struct ImportHost {
  storage::Store* store = nullptr;
  // The latest published state, with current attempts and progress. Thread-safe, does not block.
  std::function<std::shared_ptr<const Ownership>()> ownership;
  // Proposes an entry for the shard's log. Calls `done` exactly once, on any thread, with the result of applying it, or
  // with an error if it was not applied or the outcome is unknown. Does not block. Entries from one thread keep their
  // order.
  std::function<void(terrane::v1::ShardEntry, std::function<void(absl::StatusOr<EntryResult>)> done)> propose;
  // Takes over the source's hybrid time before an entry is proposed that depends on it (Proposer::TakeOverTime). Does
  // not block.
  std::function<absl::Status(uint64_t time)> take_over_time;
  // Takes over the locks that open transactions have at the source (TransactionPath). Does not block. Null: the shard
  // has no transactions.
  std::function<void(CopyId, const terrane::v1::HandedLocks*)> take_over_locks;
  // Whether the shard still copies the chunk's old versions, for which snapshots would wait after the switch. Null: never.
  std::function<bool(const OwnedChunk&)> lacks_old_versions;
  std::string shard;  // this one's name, which the source passes on to the holders of those locks
  Clock* clock = Clock::System();
  // For hosts without threads, such as the simulator: waits until `ready` returns true or the time is over, and returns
  // what `ready` says. Null: the calling thread blocks.
  std::function<bool(const std::function<bool()>& ready, std::chrono::nanoseconds timeout)> await;
  // Returns a new connection to the shard's other replicas, to check their copies. Null: the shard has one replica.
  std::function<std::unique_ptr<PeerReplicas>()> peers;
  // Returns when a majority of the voters has the files (SegmentFiles::HoldOnMajority). Null: the shard has one
  // replica.
  std::function<absl::Status(const MoveRef&, CopyId, std::span<const storage::SegmentFile>,
                             const std::function<bool()>& cancelled)>
      hold;
  // Returns when the store has all segments of the copy whose entries are applied. Null: applying adds them.
  std::function<absl::Status(CopyId)> await_segments;
  // Whether the shard adds segments in the background now. Null: never.
  std::function<bool()> adds_in_background;
  // Replaces the large documents of a batch by patches of those in the view. Null: they stay whole.
  std::function<void(const storage::ReadView&, terrane::v1::ImportBatch*)> shorten;
  Pacer* pacer = nullptr;  // null: nothing slows imports down
  ReplayRead replay;       // null: no reads are mirrored
};

// Proposes an entry and waits for its result. An entry that took effect earlier counts as success. A refused entry
// returns the error of ToStatus(). kDeadlineExceeded: it may still be applied.
absl::StatusOr<EntryResult> ProposeImportEntry(const ImportHost& host, terrane::v1::ShardEntry entry,
                                               const MoveRef& move);

// Proposes an entry now and waits for it later, so that several entries can follow closely.
class PendingEntry {
 public:
  PendingEntry(const ImportHost& host, terrane::v1::ShardEntry entry, const MoveRef& move);
  absl::StatusOr<EntryResult> Wait();

 private:
  struct State;
  bool AwaitResult();

  std::shared_ptr<State> state_;
  MoveRef move_;
  std::function<bool(const std::function<bool()>&, std::chrono::nanoseconds)> await_;
};

}  // namespace terrane::shard
