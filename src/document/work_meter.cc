#include "document/work_meter.h"

#include <atomic>

#include "common/base/error_kind.h"
#include "common/base/status.h"

namespace terrane::document {
namespace {

// Smaller work is never refused, and writes nothing that threads share.
constexpr int64_t kBytesBetweenReviews = 512 << 10;
// Smaller work does not count for bytes_of_all.
constexpr int64_t kLargeWorkBytes = 8 << 20;

WorkLimits work_limits;
std::atomic<int64_t> large_work_bytes = 0;
std::atomic<int64_t> large_work_count = 0;

absl::Status NoMemoryForWork(int64_t held, std::string_view why) {
  return MakeStatus(absl::StatusCode::kResourceExhausted, "the request has taken ", (held >> 20) + 1,
                    " MiB of memory, and ", why);
}

}  // namespace

void SetWorkLimits(const WorkLimits& limits) {
  work_limits = limits;
}

WorkMeter::WorkMeter() {
  if (work_limits.gauge == nullptr || WorkScope::Is(WorkKind::kStored)) return;
  counters_ = work_limits.gauge->OfThisThread();
  first_allocated_ = *counters_.allocated;
  first_freed_ = *counters_.freed;
  next_review_ = first_allocated_ + kBytesBetweenReviews;
  running = this;
}

WorkMeter::~WorkMeter() {
  running = nullptr;
  SetShare(0);
}

bool WorkMeter::IsLong() {
  return running != nullptr && *running->counters_.allocated - running->first_allocated_ > kLargeWorkBytes;
}

void WorkMeter::SetShare(int64_t bytes) {
  if (bytes == share_) return;
  if (share_ == 0) ++large_work_count;
  if (bytes == 0) --large_work_count;
  large_work_bytes += bytes - share_;
  share_ = bytes;
}

void WorkMeter::Review() {
  if (WorkScope::Is(WorkKind::kOnLoop) && IsLong()) throw Refusal(NeedsWorker());
  const uint64_t allocated = *counters_.allocated;
  next_review_ = allocated + kBytesBetweenReviews;
  const int64_t held =
      static_cast<int64_t>(allocated - first_allocated_) - static_cast<int64_t>(*counters_.freed - first_freed_);
  SetShare(held > kLargeWorkBytes ? held : 0);
  if (held < granted_ + kBytesBetweenReviews) return;
  if (held > work_limits.bytes_of_one) {
    throw Refusal(NoMemoryForWork(
        held, StrCat("the limit is ", work_limits.bytes_of_one >> 20, " MiB; compute fewer or smaller values")));
  }
  const int64_t all = share_ > 0 ? large_work_bytes.load() : held;
  const bool gives_way = all > work_limits.bytes_of_all && share_ * large_work_count >= all;
  // A buffer is copied when it grows and when it is sent, so there must be room for the same again.
  if (gives_way || !work_limits.gauge->HasRoomFor(all))
    throw Refusal(NoMemoryForWork(held, "the server has no more; try again later, or compute fewer or smaller values"));
  granted_ = held;
}

}  // namespace terrane::document
