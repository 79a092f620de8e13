#include "shard/jobs/chunk_check.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/export_reader.h"
#include "migration/transfer/long_scan.h"
#include "shard/jobs/running_digests.h"

namespace terrane::shard {
namespace {

// The chunk may have been split since its check began.
absl::StatusOr<ChunkDigest> ServedDigest(const Ownership& ownership, CopyId copy, const KeyRange& range) {
  ChunkDigest sum;
  std::optional<std::string> reached = range.min;
  while (reached != range.max) {
    const OwnedChunk* const chunk = ownership.At(copy, *reached);
    if (chunk == nullptr || !IsServed(*chunk) || chunk->range.min != reached || !range.Contains(chunk->range))
      return NotFound("this shard no longer serves ", range.ToString(), " of copy ", copy.value());
    sum += chunk->digest;
    reached = chunk->range.max;
  }
  return sum;
}

class ChunkCheck {
 public:
  ChunkCheck(const Core* core, CopyId copy, const KeyRange& range, const ChunkCheckOptions* options)
      : core_(*core), copy_(copy), range_(range), options_(*options), scan_(std::in_place, copy, range) {}

  absl::StatusOr<ChunkDigest> Run() {
    TERRANE_RETURN_IF_ERROR(core_.applier->pending_segments().Await(copy_));
    while (!scan_->done()) {
      if (scan_->view() == nullptr || AgeOfView() >= options_.view_lasts) TERRANE_RETURN_IF_ERROR(TakeView());
      TERRANE_RETURN_IF_ERROR(HashPart());
    }
    return scan_->total() - running_;
  }

 private:
  MonotonicTime AgeOfView() const { return core_.clock->Now() - viewed_at_; }

  absl::Status Pace(int64_t bytes) const {
    // A part never ends within a shard key. If one has very many documents, haste is better than an old view.
    const bool may_wait = bytes > 0 && AgeOfView() < 2 * options_.view_lasts + std::chrono::minutes(1);
    if (!options_.pace(bytes, may_wait)) return absl::CancelledError("the check has ended");
    // The view would keep a move from dropping the copy.
    return ServedDigest(*core_.applier->View(), copy_, range_).status();
  }

  absl::Status TakeView() {
    TERRANE_ASSIGN_OR_RETURN(LongScan::View view, core_.store->View(copy_));
    viewed_at_ = core_.clock->Now();
    TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*view, copy_));
    TERRANE_ASSIGN_OR_RETURN(const ChunkDigest running, ServedDigest(ownership, copy_, range_));
    if (std::exchange(running_, running) != running)
      return scan_->Continue(std::move(view), [this] { return Wanted(); });
    // The chunk has not changed, so the oplog of the whole shard need not be read.
    const KeyRange read{range_.min, scan_->rest().min};
    const ChunkDigest total = scan_->total();
    scan_.emplace(copy_, range_);
    TERRANE_RETURN_IF_ERROR(scan_->Continue(std::move(view), nullptr));
    scan_->Add(read, total);
    return absl::OkStatus();
  }

  absl::Status Wanted() { return ++changes_ % kCheckEvery == 0 ? Pace(0) : absl::OkStatus(); }

  absl::Status HashPart() {
    bool hashed = false;
    absl::Status paced;
    const auto take = [&](const KeyRange& part, const ChunkDigest& digest) {
      scan_->Add(part, digest);
      hashed = true;
      return false;
    };
    int64_t charged = 0;
    const auto continues = [&] {
      charged += kScanStepBytes;
      paced = Pace(kScanStepBytes);
      return paced.ok();
    };
    const ChunkDigest before = scan_->total();
    const absl::Status status =
        HashSubRanges(*scan_->view(), copy_, scan_->rest(), options_.part_bytes, take, continues).status();
    if (!hashed) return paced.ok() ? status : paced;
    // A step with a large document is longer than kScanStepBytes, and the last step is shorter.
    const ChunkDigest part = scan_->total() - before;
    return Pace(std::max<int64_t>(0, part.documents.bytes + part.retries.bytes - charged));
  }

  const Core& core_;
  const CopyId copy_;
  const KeyRange range_;
  const ChunkCheckOptions& options_;
  std::optional<LongScan> scan_;
  ChunkDigest running_;  // in the view of scan_
  MonotonicTime viewed_at_{0};
  int64_t changes_ = 0;
};

}  // namespace

absl::StatusOr<ChunkDigest> CheckChunk(const Core& core, CopyId copy, const KeyRange& range,
                                       const ChunkCheckOptions& options) {
  return ChunkCheck(&core, copy, range, &options).Run();
}

}  // namespace terrane::shard
