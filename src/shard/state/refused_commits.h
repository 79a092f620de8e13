// The transactions whose commits the leader must refuse, because a proxy may have called them aborted
// (proxy/transaction/outcome_search.h). A refusal ends when its transaction is too old to commit anyway.
//
// The records in the column family `state`:
//
//   "refused_commits"         how many refusals there have been (decimal)
//   "refused_commit/" slot    RefuseCommit; the slots are used in a circle
//   "outcomes_listed_since"   hybrid time (decimal) at which a shard with chunks has reached feature level 21
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/limits/transaction_limits.h"
#include "shard/state/latches.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

// A commit and its refusal both hold this latch until they are applied. So whichever comes second sees the first.
inline LatchName OutcomeLatch(const terrane::v1::RetryId& transaction) {
  return StatementLatch(CopyId(0), transaction.session(), transaction.statement());
}

// The const functions are thread-safe. The others are for the apply thread.
class RefusedCommits {
 public:
  // The snapshot of a transaction may be a little later than the refusal, because clocks differ.
  static constexpr std::chrono::seconds kLifetime = 2 * kTransactionLifetime;

  // Other numbers of slots are for tests.
  explicit RefusedCommits(uint64_t slots = uint64_t{1} << 20) : slots_(slots) {}

  // kDataLoss: a record is damaged.
  absl::Status Load(const storage::ReadView& view);
  // `time` is that of the entry. kResourceExhausted: all slots are in use.
  absl::Status Add(const terrane::v1::RetryId& transaction, uint64_t time, storage::ApplyBatch* batch);
  void NoteUpgrade(uint64_t time, storage::ApplyBatch* batch);

  bool Has(const terrane::v1::RetryId& transaction) const;
  // Earlier outcomes may not be listed by statement, and those of dropped collections are gone. 0: there are none.
  uint64_t listed_since() const { return listed_since_.load(); }

 private:
  const uint64_t slots_;
  std::atomic<uint64_t> listed_since_{0};
  mutable Mutex mutex_;
  uint64_t count_ ABSL_GUARDED_BY(mutex_) = 0;
  // Two transactions with the same hash only make one of them run again without need.
  absl::flat_hash_set<LatchName> names_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::pair<LatchName, uint64_t>> by_age_ ABSL_GUARDED_BY(mutex_);  // with their times, the oldest first
};

}  // namespace terrane::shard
