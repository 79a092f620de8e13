// The collections that have recently lost their names, as a proxy knows them (docs/internals/retries.md).
//
// At first each write to such a name must ask the former collection's shards for its retry record. Once the shards have
// listed the sessions that have records there, only those ask.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "terrane/v1/metadata.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::routing {

// Thread-safe; does not block.
class FormerNames {
 public:
  struct Former {
    v1::FormerName record;
    mutable std::atomic<bool> is_being_listed{false};  // a request for its sessions is on its way
  };
  using Shared = std::shared_ptr<const Former>;

  // Call it before anyone sees the routes of the event.
  void Add(const v1::WatchEvent& event);

  bool Has(std::string_view name, WallTime now) const;
  // The former collections of this name that may have a record of `first`, or of a later statement of its session.
  std::vector<Shared> ToSearch(std::string_view name, const v1::RetryId& first, WallTime now);
  // What has dropped or replaced the collection. Null: nothing has, or that is long ago.
  Shared EndOf(CollectionId collection) const;
  // Whether a record of this statement may have gone with a removed shard.
  bool MayBeLost(std::string_view session, int64_t number) const;

  bool LacksSessions(const Former& former) const;
  // `lists` must cover all keys of the collection.
  void SetSessions(const Shared& former, const std::vector<v1::SessionList>& lists);

 private:
  struct OfName {
    size_t count = 0;
    std::vector<Shared> unlisted;
    // By the name of the session, with its last number. They may have expired.
    std::unordered_multimap<uint64_t, std::pair<Shared, int64_t>> sessions;
    size_t sessions_after_cleaning = 0;
  };

  void ForgetBefore(WallTime now);
  bool MayBeLostLocked(std::string_view session, int64_t number) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  // This field and the next spare most writes the lock.
  std::atomic<int64_t> first_until_ms_{INT64_MAX};
  std::atomic<int64_t> last_until_ms_{0};
  mutable SharedMutex mutex_;
  std::deque<Shared> all_ ABSL_GUARDED_BY(mutex_);                         // oldest first
  std::set<std::pair<uint32_t, uint64_t>> known_ ABSL_GUARDED_BY(mutex_);  // their collections and revisions
  std::map<CollectionId, Shared> ends_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, OfName, std::less<>> names_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::routing
