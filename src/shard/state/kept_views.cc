#include "shard/state/kept_views.h"

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/export_reader.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr size_t kMostViews = 8;
constexpr int kMostParts = 10'000;
constexpr std::chrono::minutes kUnusedViewLasts(1);

}  // namespace

void KeptViews::Keep(CopyId copy, std::shared_ptr<const storage::ReadView> view) {
  MutexLock lock(mutex_);
  const Position position = view->AppliedPosition();
  views_[position] = {copy, std::move(view), Clock::System()->Now()};
  if (views_.size() > kMostViews) views_.erase(views_.begin());
}

void KeptViews::Expire() {
  MutexLock lock(mutex_);
  std::erase_if(views_, [](const auto& kept) { return Clock::System()->Now() - kept.second.used > kUnusedViewLasts; });
}

std::shared_ptr<const storage::ReadView> KeptViews::Take(Position position) {
  MutexLock lock(mutex_);
  const auto kept = views_.extract(position);
  return kept.empty() ? nullptr : kept.mapped().view;
}

KeptViews::Kept KeptViews::Use(Position position) {
  MutexLock lock(mutex_);
  const auto found = views_.find(position);
  if (found == views_.end()) return {};
  found->second.used = Clock::System()->Now();
  return found->second;
}

absl::StatusOr<v1::HashViewResponse> KeptViews::Hash(const v1::HashViewRequest& request,
                                                     const std::function<bool()>& continues) {
  const Position position(request.position());
  v1::HashViewResponse response;
  if (request.ranges().empty()) {
    MutexLock lock(mutex_);
    views_.erase(position);
    return response;
  }
  const Kept kept = Use(position);
  if (kept.view == nullptr)
    return NotFound("it has no view of position ", position.value(), "; it may lag behind, or have restarted");
  if (FromProto(request.ranges(0)).Empty()) return response;  // the caller only keeps the view in use
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*kept.view, kept.copy));
  // A merged chunk has several records.
  const KeyRange whole = FromProto(request.ranges(0));
  std::optional<std::string> reached = whole.min;
  storage::ChunkDigest running;
  for (const OwnedChunk* chunk : ownership.OfCopy(kept.copy)) {
    if (chunk->range.min != reached || !whole.Contains(chunk->range)) continue;
    running += chunk->digest;
    reached = chunk->range.max;
  }
  if (reached == whole.max) ToProto(running, response.mutable_running());
  if (ownership.OfCopy(kept.copy).empty()) {
    response.add_parts();
    return response;
  }
  const auto add = [&](const KeyRange& part, const storage::ChunkDigest& digest) {
    v1::RangeDigest* const added = response.add_parts();
    *added->mutable_range() = ToProto(part);
    ToProto(digest, added->mutable_digest());
    return response.parts_size() < kMostParts;
  };
  const auto still_used = [&] {
    Use(position);
    return continues();
  };
  for (const v1::KeyRange& range : request.ranges()) {
    TERRANE_RETURN_IF_ERROR(HashSubRanges(*kept.view, kept.copy, FromProto(range),
                                          request.part_bytes() > 0 ? request.part_bytes() : INT64_MAX, add, still_used)
                                .status());
  }
  return response;
}

}  // namespace terrane::shard
