// Transactions. The proxy keeps an open transaction; the shard evaluates its statements and checks its commit.
#pragma once

#include <span>

#include "document/filter.h"
#include "shard/core.h"
#include "shard/read/read_path.h"
#include "shard/transaction/closures.h"
#include "shard/transaction/kept_changes.h"
#include "shard/transaction/time_reservation.h"
#include "shard/transaction/write_locks.h"
#include "shard/write/id_holders.h"
#include "shard/write/write_path.h"

namespace terrane::shard {

// Thread-safe. Request and response must live until `done` is called, on any thread, perhaps during the call.
class TransactionPath {
 public:
  TransactionPath(const Core* core, ReadPath* reads, WritePath* writes, Timer* timer)
      : core_(core),
        reads_(reads),
        writes_(writes),
        timer_(timer),
        write_locks_(core->clock, timer),
        reservation_(core->proposer) {}

  // evaluate.cc
  void Evaluate(CallState call, const terrane::v1::ShardEvaluateRequest* request,
                terrane::v1::ShardEvaluateResponse* response, DoneCallback done);
  // commit.cc
  void Commit(CallState call, const terrane::v1::ShardCommitRequest* request,
              terrane::v1::ShardCommitResponse* response, DoneCallback done);
  void AskOutcome(CallState call, const terrane::v1::AskOutcomeRequest* request,
                  terrane::v1::AskOutcomeResponse* response, DoneCallback done);
  // find_outcome.cc
  void FindOutcome(CallState call, const terrane::v1::FindOutcomeRequest* request,
                   terrane::v1::FindOutcomeResponse* response, DoneCallback done);
  // prepare.cc
  void Prepare(CallState call, const terrane::v1::ShardPrepareRequest* request,
               terrane::v1::ShardPrepareResponse* response, DoneCallback done);
  void Resolve(CallState call, const terrane::v1::ShardResolveRequest* request,
               terrane::v1::ShardResolveResponse* response, DoneCallback done);
  // Logs the outcome for each piece of the attempt.
  void ResolveAll(const terrane::v1::ResolveEntry& resolve, DoneCallback done);
  void ListPrepared(CallState call, const terrane::v1::ListPreparedRequest* request,
                    terrane::v1::ListPreparedResponse* response, DoneCallback done);

  // ---- the locks of open transactions (open_locks.cc) ---------------------------------------------------------------

  void KeepLocks(CallState call, const terrane::v1::ShardLocksRequest* request,
                 terrane::v1::ShardLocksResponse* response, DoneCallback done);
  // For the source of a move: adds the chunk's locks to a batch that ends with the write fence.
  void HandOverLocks(const terrane::v1::ReadOplogRequest& request, terrane::v1::OplogBatch* batch);
  // For the target. Null: the source has not told them.
  void TakeOverLocks(CopyId copy, const terrane::v1::HandedLocks* handed);
  // Frees what this shard has for an open transaction.
  void EndOpen(LockHolder holder);

  // ---- time (shard_time.cc) -----------------------------------------------------------------------------------------

  void WrittenUntil(CallState call, const terrane::v1::ShardTimeRequest* request,
                    terrane::v1::ShardTimeResponse* response, DoneCallback done);
  // Makes all replicas keep the old versions that a snapshot needs which begins now.
  void KeepHistory(std::chrono::milliseconds length);
  std::chrono::milliseconds LengthOfSnapshot(bool only_reads) const {
    return only_reads ? core_->snapshot_lifetime : kTransactionLifetime;
  }
  // After OK, no leader will propose another entry up to `time`. Mostly that needs no entry, and `done` is called during
  // this call; otherwise on a worker (time_promise.cc).
  void PromiseTime(uint64_t time, DoneCallback done);
  // Without an entry, a promise reaches at most so far ahead of the clock. A process that starts begins after that.
  static constexpr std::chrono::milliseconds kPromisedAhead{50};
  // After OK, the store has all entries up to `time`, and no leader will log another one. `done` must not block.
  void CloseTime(uint64_t time, DoneCallback done);

  // ---- waiting for prepared transactions (lock_waits.cc) ------------------------------------------------------------

  // After this time a request is answered with DOCUMENT_LOCKED, well before its proxy would look for another leader.
  static constexpr std::chrono::milliseconds kLongestLockWait{500};

  // As Locks::Await.
  bool AwaitUnlocked(Locks::Condition blocks, std::function<void(bool)> then,
                     std::chrono::nanoseconds limit = kLongestLockWait);
  // The same, but blocks. Returns OK or DOCUMENT_LOCKED.
  absl::Status BlockUntilUnlocked(Locks::Condition blocks);
  // Returns false if no ordered inserts are prepared in these ranges. Otherwise calls `then` on a worker when they have
  // ended, or with an error. Another shard may show later inserts of their batch already.
  bool AwaitOrderedWrites(std::vector<CopyRange> ranges, DoneCallback then);
  // The same for prepared transactions with a new document that one of the filters matches. Another shard may show its part
  // already, and the search of a write would miss this one.
  bool AwaitMatches(CollectionId collection, std::span<const document::Filter* const> filters, DoneCallback then);
  // The same for these ones.
  bool AwaitAll(PreparedList some, DoneCallback then);
  // The transactions that have a lock in this copy now.
  Locks::Condition PreparedByNow(CopyId copy) const;
  // How long the oldest lock of the chunk has stood; 0: there is none.
  std::chrono::milliseconds LockedFor(CopyId copy, const KeyRange& range) const;
  // As Proposer::Propose, for the fence of a move or a resharding. Keeps new locks away from its chunks, and waits a moment
  // for the old ones. Other writers continue meanwhile. After the outcome kLocked, call it again soon.
  void Fence(terrane::v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done);

  WriteLocks& write_locks() { return write_locks_; }
  KeptChanges& kept_changes() { return kept_changes_; }
  Closures& closures() { return closures_; }
  IdIndexes& id_indexes() { return id_indexes_; }
  TimeReservation& reservation() { return reservation_; }

 private:
  // As AwaitOrderedWrites.
  bool AwaitOnWorker(Locks::Condition blocks, DoneCallback then);

  const Core* const core_;
  ReadPath* const reads_;
  WritePath* const writes_;
  Timer* const timer_;
  WriteLocks write_locks_;
  KeptChanges kept_changes_;
  Closures closures_;
  IdIndexes id_indexes_;
  TimeReservation reservation_;
};

// The name under which a transaction locks these values of a unique index.
inline LatchName LockOfValues(CopyId copy, const CopyIndex& index, std::string_view values) {
  return DocumentLatch(copy, index.record.definition().name(), values);
}

// OUTCOME_FORGOTTEN: the outcome of a transaction with this snapshot may have expired.
absl::Status CheckRemembered(const Core& core, uint64_t time);
// Adds where the document of a WRITE_CONFLICT lies, so that the proxy knows where to claim it.
absl::Status WithPlace(const absl::Status& conflict, const Core& core, CopyId copy, const DocumentPlace& place);
// WRITE_CONFLICT: the document is locked, or was written after `time`, even if it has the same content again.
absl::Status CheckUnchanged(const Core& core, CopyId copy, const DocumentPlace& place, uint64_t time,
                            storage::Reach reach);

}  // namespace terrane::shard
