// Makes the store durable before files are removed. Each flush adds a table, and a few tables cause a compaction that
// requests feel. So on a busy store, a series of small moves shares its flushes.
#pragma once

#include "common/base/clock.h"
#include "common/base/status.h"
#include "storage/database.h"
#include "storage/inspect.h"

namespace terrane::storage {

// Use it from one thread.
class RareFlush {
 public:
  // A removal that frees so much does not wait.
  explicit RareFlush(uint64_t bytes_worth_a_flush = UINT64_MAX) : bytes_worth_a_flush_(bytes_worth_a_flush) {}

  // Returns whether all that was written up to now is durable. False: ask again later. `freed_bytes`: by the removal.
  absl::StatusOr<bool> Try(const Database& database, std::string_view context, uint64_t freed_bytes = 0) {
    constexpr uint64_t kEntriesOfABusyStore = 2000;
    constexpr std::chrono::seconds kBetweenFlushes(30);
    TERRANE_ASSIGN_OR_RETURN(const uint64_t flushed, database.FlushedPosition());
    TERRANE_ASSIGN_OR_RETURN(const uint64_t applied, database.GetNumber(kAppliedName));
    const MonotonicTime now = Clock::System()->Now();
    const bool may_wait = now < not_before_ && freed_bytes < bytes_worth_a_flush_;
    if (may_wait && (applied > flushed + kEntriesOfABusyStore || FlushLeadsToRewrites(database))) return false;
    TERRANE_RETURN_IF_ERROR(database.Flush(context));
    not_before_ = now + kBetweenFlushes;
    return true;
  }

 private:
  const uint64_t bytes_worth_a_flush_;
  MonotonicTime not_before_{0};
};

}  // namespace terrane::storage
