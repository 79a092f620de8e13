// When this proxy has learned that a collection was dropped or renamed. A read at an earlier time would otherwise take the
// name's present meaning for that of its snapshot.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "cluster/routing/chunk_map.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/limits/transaction_limits.h"

namespace terrane::proxy {

// Thread-safe.
class NameChanges {
 public:
  // `told`: the changes that have led to this map, with the times of the metadata service. It may be null.
  void OnRoutes(const std::shared_ptr<const routing::ChunkMap>& map, WallTime now, const v1::RecentNameChanges* told) {
    MutexLock lock(mutex_);
    const auto before = std::exchange(last_, map);
    if (before == nullptr) Begin(now, told);
    if (before == nullptr || before->revision() == map->revision()) return;
    known_since_ = std::max<WallTime>(known_since_, now - 2 * kLongestSnapshotLifetime);
    if (changed_.size() > 2 * kept_) {
      std::erase_if(changed_, [this](const auto& change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return WallOfHybrid(change.second) < known_since_;
      });
      kept_ = changed_.size();
    }
    for (const CollectionId id : before->DifferingFrom(*map)) {
      const std::string& name = before->FindCollection(id)->name;
      const routing::CollectionRoutes* const same = map->FindCollection(id);
      if (same != nullptr && same->name == name) continue;
      Note(name, HybridSpan(now));
      if (same != nullptr) Note(same->name, HybridSpan(now));
    }
    // A snapshot can be later than `now`, because its shard's clock is ahead. The command that changed the name has carried
    // such a time to the metadata service.
    if (told == nullptr) return;
    for (const auto& [name, time] : told->last_change()) Note(name, time);
  }

  // `time` is a hybrid time. `map` is the newest, which OnRoutes may not have got yet.
  bool MayHaveChangedAfter(std::string_view name, uint64_t time, const routing::ChunkMap& map) const {
    MutexLock lock(mutex_);
    if (last_ != nullptr && last_->revision() < map.revision()) {
      const routing::CollectionRoutes* const now = map.FindCollection(name);
      if (last_->FindCollection(name) != (now != nullptr ? last_->FindCollection(now->id) : nullptr)) return true;
    }
    const auto change = changed_.find(name);
    return WallOfHybrid(time) < known_since_ || (change != changed_.end() && time < change->second);
  }

 private:
  void Note(const std::string& name, uint64_t time) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    changed_[name] = std::max(changed_[name], time);
  }

  void Begin(WallTime now, const v1::RecentNameChanges* earlier) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    known_since_ = now;
    if (earlier == nullptr) return;
    // The clock of the metadata service may be behind those of the shards.
    const auto at_latest = [now](uint64_t time) {
      return std::min<WallTime>(now, WallOfHybrid(time) + HybridClock::kMaxAhead);
    };
    known_since_ = std::max<WallTime>(at_latest(earlier->known_after()), now - 2 * kLongestSnapshotLifetime);
    for (const auto& [name, time] : earlier->last_change()) Note(name, std::max(time, HybridSpan(at_latest(time))));
  }

  mutable Mutex mutex_;
  std::shared_ptr<const routing::ChunkMap> last_ ABSL_GUARDED_BY(mutex_);
  WallTime known_since_ ABSL_GUARDED_BY(mutex_){};
  std::map<std::string, uint64_t, std::less<>> changed_ ABSL_GUARDED_BY(mutex_);  // hybrid times
  size_t kept_ ABSL_GUARDED_BY(mutex_) = 0;                                       // by the last removal of old changes
};

}  // namespace terrane::proxy
