#include "shard/state/recent_changes.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"

namespace terrane::shard {

void RecentChanges::Publish(uint64_t time) {
  if (noted_.empty()) return applied_time_.store(time);
  MutexLock lock(mutex_);
  applied_time_ = time;  // under the lock, so that a reader of this time also finds its changes
  if (latest_.size() >= kMostCollections) {
    latest_.clear();
    unknown_until_ = std::max(unknown_until_, time);
  }
  for (const auto& [collection, changed] : noted_) latest_[collection] = changed;
  const Polls::Ended ended = polls_.Take([this](const std::shared_ptr<const Times>& after) {
    return std::any_of(noted_.begin(), noted_.end(), [&](const auto& change) {
      const auto watched = after->find(change.first);
      return watched != after->end() && watched->second < change.second;
    });
  });
  lock.unlock();
  noted_.clear();
  Polls::Answer(ended);
}

void RecentChanges::Forget(uint64_t time) {
  noted_.clear();
  applied_time_ = 0;
  MutexLock lock(mutex_);
  latest_.clear();
  unknown_until_ = time;
  const Polls::Ended ended = polls_.Take([](const auto&) { return true; });
  lock.unlock();
  Polls::Answer(ended);
}

RecentChanges::Times RecentChanges::ChangedAfter(const Times& after) const {
  const MutexLock lock(mutex_);
  return ChangedAfterLocked(after);
}

RecentChanges::Times RecentChanges::ChangedAfterLocked(const Times& after) const {
  Times changed;
  for (const auto& [collection, time] : after) {
    const auto known = latest_.find(collection);
    const uint64_t latest = known != latest_.end() ? known->second : unknown_until_;
    if (latest > time) changed[collection] = latest;
  }
  return changed;
}

void RecentChanges::Await(uint64_t caller, Times after, std::function<bool()> cancelled,
                          std::function<void(absl::StatusOr<Times>)> then) {
  auto question = std::make_shared<const Times>(std::move(after));
  auto answer = [this, question, then = std::move(then)] {
    MutexLock lock(mutex_);
    absl::StatusOr<Times> changed = ChangedAfterLocked(*question);
    if (polls_.stopped()) changed = Unavailable("this replica is stopping");
    lock.unlock();
    then(std::move(changed));
  };
  MutexLock lock(mutex_);
  Polls::Poll poll{question, std::move(cancelled), std::move(answer)};
  const Polls::Ended ended =
      ChangedAfterLocked(*question).empty() ? polls_.Add(caller, std::move(poll)) : Polls::Ended{std::move(poll)};
  lock.unlock();
  Polls::Answer(ended);
}

void RecentChanges::Stop() {
  MutexLock lock(mutex_);
  const Polls::Ended ended = polls_.Stop();
  lock.unlock();
  Polls::Answer(ended);
}

}  // namespace terrane::shard
