#include "migration/transfer/read_samples.h"

#include <utility>

#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr size_t kMostSamples = 32;  // between two calls of Take
constexpr size_t kLargestSample = 16 << 10;
constexpr int64_t kMostSampledDocuments = 100;
constexpr std::chrono::seconds kInterestLasts(3);
constexpr std::chrono::milliseconds kTimeForReplays(100);

}  // namespace

v1::MirroredRead* ReadSamples::Add(const v1::Route& route) {
  const MonotonicTime now = Clock::System()->Now();
  std::erase_if(interests_, [now](const auto& interest) { return interest.second.until < now; });
  wanted_ = !interests_.empty();
  for (auto& [move, interest] : interests_) {
    if (interest.copy == CopyId(route.copy_id()) && interest.reads.size() < kMostSamples &&
        interest.range.Contains(FromProto(route.range())))
      return &interest.reads.emplace_back();
  }
  return nullptr;
}

void ReadSamples::Offer(const v1::ShardGetRequest& request) {
  if (!wanted_.load(std::memory_order_relaxed) || request.ByteSizeLong() > kLargestSample) return;
  MutexLock lock(mutex_);
  if (v1::MirroredRead* const read = Add(request.route())) *read->mutable_get() = request;
}

// Only the first documents of a search are compared.
void ReadSamples::Offer(const v1::ShardScanRequest& request) {
  if (!wanted_.load(std::memory_order_relaxed) || !request.resume().empty() || request.ByteSizeLong() > kLargestSample)
    return;
  MutexLock lock(mutex_);
  for (int i = -1; i < request.others_size(); ++i) {
    const v1::Route& route = i < 0 ? request.route() : request.others(i);
    v1::MirroredRead* const read = Add(route);
    if (read == nullptr) continue;
    v1::ShardScanRequest& scan = *read->mutable_scan() = request;
    *scan.mutable_route() = route;
    scan.clear_others();
    if (i >= 0) scan.clear_range();
    if (scan.limit() == 0 || scan.limit() > kMostSampledDocuments) scan.set_limit(kMostSampledDocuments);
  }
}

std::vector<v1::MirroredRead> ReadSamples::Take(MigrationId move, CopyId copy, const KeyRange& range) {
  MutexLock lock(mutex_);
  wanted_ = true;
  return std::exchange(interests_[move], {copy, range, Clock::System()->Now() + kInterestLasts, {}}).reads;
}

void ReplayAll(const ReplayRead& replay, const std::shared_ptr<const storage::ReadView>& view, CopyId copy,
               const std::function<void(const v1::MirroredRead&, uint32_t answer, int64_t us)>& answered,
               const std::vector<v1::MirroredRead>& reads) {
  const MonotonicTime end = Clock::System()->Now() + kTimeForReplays;
  for (const v1::MirroredRead& read : reads) {
    const MonotonicTime began = Clock::System()->Now();
    if (began >= end) return;
    if (const std::optional<uint32_t> answer = replay(view, copy, read))
      answered(read, *answer, (Clock::System()->Now() - began) / std::chrono::microseconds(1));
  }
}

}  // namespace terrane::shard
