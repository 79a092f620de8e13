#include "shard/transaction/kept_changes.h"

#include <iterator>
#include <utility>

#include "common/limits/transaction_limits.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr size_t kMostKeptBytes = 4 * kTransactionBytes;

}  // namespace

std::shared_ptr<MemoryOverlay> KeptChanges::Take(const v1::ShardEvaluateRequest& request) {
  const v1::KeptChanges& asked = request.kept();
  List found;
  if (request.has_kept()) {
    const MutexLock lock(mutex_);
    if (const auto kept = by_name_.find(asked.name()); kept != by_name_.end()) Remove(kept->second, &found);
  }
  // The proxy may not have got the answer that has brought them further.
  if (asked.from() != 0 && (found.empty() || found.front().until < asked.from() || found.front().until > asked.until()))
    return nullptr;
  auto changes = asked.from() == 0 ? std::make_shared<MemoryOverlay>() : std::move(found.front().changes);
  for (const v1::Change& change : request.own())
    changes->Put({change.shard_key(), change.id()}, std::make_shared<const std::string>(change.document()));
  return changes;
}

void KeptChanges::GiveBack(const v1::ShardEvaluateRequest& request, std::shared_ptr<MemoryOverlay> changes,
                           MonotonicTime now) {
  if (!request.has_kept() || changes == nullptr) return;
  const uint64_t name = request.kept().name();
  const size_t bytes = changes->bytes();
  List removed;
  const MutexLock lock(mutex_);
  if (const auto kept = by_name_.find(name); kept != by_name_.end()) Remove(kept->second, &removed);
  while (!all_.empty() && bytes_ + bytes > kMostKeptBytes) Remove(all_.begin(), &removed);
  by_name_[name] = all_.insert(all_.end(), {name, LockHolder::Of(request.transaction()), request.kept().until(),
                                            std::move(changes), bytes, now});
  bytes_ += bytes;
}

void KeptChanges::Remove(List::iterator kept, List* removed) {
  bytes_ -= kept->bytes;
  by_name_.erase(kept->name);
  removed->splice(removed->end(), all_, kept);
}

void KeptChanges::End(LockHolder holder) {
  const MutexLock lock(mutex_);
  for (auto next = all_.begin(); next != all_.end();) {
    if (const auto kept = next++; kept->holder == holder) Remove(kept, &ended_);
  }
}

void KeptChanges::Tidy(MonotonicTime now) {
  List removed;
  const MutexLock lock(mutex_);
  removed.swap(ended_);
  while (!all_.empty() && now - all_.front().used > kTransactionLifetime) Remove(all_.begin(), &removed);
}

}  // namespace terrane::shard
