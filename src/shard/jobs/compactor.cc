#include "shard/jobs/compactor.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/logging.h"
#include "migration/ownership/state_records.h"
#include "shard/jobs/chunk_check.h"

namespace terrane::shard {

absl::StatusOr<storage::CompactResult> CompactStore(const Core& core, uint64_t least_percent,
                                                    std::function<bool()> cancelled) {
  storage::CompactWish wish{.least_percent = least_percent, .cancelled = std::move(cancelled)};
  // An operator's compaction comes only once, and the background check may hold a view.
  if (least_percent == 0) wish.patience = ChunkCheckOptions().view_lasts * 5 / 4;
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*core.store->View()));
  for (const OwnedChunk* chunk : ownership.All()) {
    wish.documents += static_cast<uint64_t>(chunk->digest.documents.count);
    wish.document_bytes += static_cast<uint64_t>(chunk->digest.documents.bytes);
  }
  // What waits to be dropped belongs to no chunk, and is not deleted either.
  if (core.store->Statistics().pending_drops > 0) wish.document_bytes = INT64_MAX;
  return core.store->Compact(wish);
}

void Compactor::Run() {
  constexpr uint64_t kEntriesOfAQuietInterval = 50;
  constexpr uint64_t kUsualPercent = 25;
  constexpr std::chrono::seconds kLongestPause = std::chrono::hours(1);
  const Position before = std::exchange(applied_, core_.store->AppliedPosition());
  const bool full = core_.store->Disk().value_or(storage::DiskUsage()).IsFull();
  if (full && applied_ != before) {
    pause_ = kInterval;
    not_before_ = {};
    // What is in memory counts with more than its size on disk. The store reports a failure itself.
    core_.store->MakeDurableSoon().IgnoreError();
  }
  const bool quiet = applied_.value() < before.value() + kEntriesOfAQuietInterval;
  if ((!full && !quiet) || core_.clock->Now() < not_before_) return;
  const absl::StatusOr<storage::CompactResult> result = CompactStore(core_, full ? 1 : kUsualPercent, cancelled_);
  if (result.ok() && result->freed_bytes > 0)
    LogInfo("shard", "has compacted its files", {{"freed", FormatBytes(static_cast<int64_t>(result->freed_bytes))}});
  if (!result.ok() && !cancelled_()) LogWarn("shard", "cannot compact its files now", {{"status", result.status()}});
  const bool in_vain = !result.ok() || (result->worked && result->freed_bytes < (1 << 20));
  pause_ = in_vain ? std::min(2 * pause_, kLongestPause) : kInterval;
  if (in_vain) not_before_ = core_.clock->Now() + pause_;
}

}  // namespace terrane::shard
