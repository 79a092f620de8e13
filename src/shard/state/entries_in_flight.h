// The entries that are proposed but not applied yet, by their hybrid times. A read at a time looks here for the entries before
// it. Otherwise one of them would appear between two reads at that time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Whether `holds` is true for a part of the entry that changes or prepares documents.
template <typename Condition>
bool AnyWrite(const terrane::v1::ShardEntry& entry, const Condition& holds) {
  if (entry.has_write()) return holds(entry.write());
  return std::ranges::any_of(entry.has_prepare() ? entry.prepare().parts() : entry.transaction().parts(), holds);
}

// Thread-safe; does not block.
class EntriesInFlight {
 public:
  struct Entry {
    // Takes a small entry, so that readers can test its changes. For a large one, they rather wait.
    static Entry Of(terrane::v1::ShardEntry* entry) {
      constexpr int kMostChanges = 16;
      Entry described;
      int changes = 0;
      AnyWrite(*entry, [&](const terrane::v1::WriteEntry& write) {
        described.collection =
            changes == 0 || described.collection == write.collection_id() ? write.collection_id() : kSeveral;
        changes += write.changes_size();
        return false;
      });
      if (changes > 0 && changes <= kMostChanges)
        described.whole = std::make_shared<const terrane::v1::ShardEntry>(std::move(*entry));
      return described;
    }

    static constexpr uint32_t kSeveral = UINT32_MAX;
    uint32_t collection = 0;  // whose documents it changes; 0: none
    std::shared_ptr<const terrane::v1::ShardEntry> whole;
  };
  using Entries = std::vector<std::pair<uint64_t, Entry>>;

  void Begin(uint64_t time, Entry entry) {
    const MutexLock lock(mutex_);
    open_.emplace_hint(open_.end(), time, std::move(entry));
  }

  // The entry is applied or refused, or this replica no longer leads. Returns whether readers still wait.
  bool End(uint64_t time) {
    std::vector<std::function<void()>> due;
    MutexLock lock(mutex_);
    const auto ended = open_.extract(time);  // freed without the lock
    while (!waiting_.empty() && !AnyUpTo(waiting_.begin()->first))
      due.push_back(std::move(waiting_.extract(waiting_.begin()).mapped()));
    const bool others_wait = !waiting_.empty();
    lock.unlock();
    for (const auto& then : due) then();
    return others_wait;
  }

  // Those up to `time` that may change the collection, the latest first. It stops after one more than `most`.
  Entries UpTo(uint64_t time, uint32_t collection, size_t most) const {
    Entries found;
    const MutexLock lock(mutex_);
    for (auto one = std::make_reverse_iterator(open_.upper_bound(time)); one != open_.rend(); ++one) {
      if (one->second.collection != collection && one->second.collection != Entry::kSeveral) continue;
      found.emplace_back(*one);
      if (found.size() > most) break;
    }
    return found;
  }

  // False: no entry up to `time` is in flight. Otherwise the last one's End calls `then`.
  bool Await(uint64_t time, std::function<void()> then) {
    const MutexLock lock(mutex_);
    if (!AnyUpTo(time)) return false;
    waiting_.emplace(time, std::move(then));
    return true;
  }

 private:
  bool AnyUpTo(uint64_t time) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !open_.empty() && open_.begin()->first <= time;
  }

  mutable Mutex mutex_;
  std::map<uint64_t, Entry> open_ ABSL_GUARDED_BY(mutex_);
  std::multimap<uint64_t, std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
