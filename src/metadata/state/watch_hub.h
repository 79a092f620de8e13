// Tells subscribers what has changed in the routes: first a snapshot, then each change in order, without gaps.
//
// Recent changes are kept, so a subscriber that was away briefly gets only those. A subscriber that is too slow is cut
// off and begins again with a snapshot, so no other one waits for it.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>

#include "common/base/ids.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

using SharedEvent = std::shared_ptr<const v1::WatchEvent>;

// Thread-safe. No function blocks.
class WatchHub {
 public:
  struct Limits {
    size_t history_events = 8192;
    size_t history_bytes = 64 << 20;
    size_t queue_events = 4096;  // for each subscriber
    size_t queue_bytes = 64 << 20;
  };

  // What a subscriber has not yet been told. Destroying it ends the subscription.
  class Subscription {
   public:
    ~Subscription();
    // The next event; null if there is none.
    SharedEvent Next();
    // The subscriber was too slow, or the whole state was replaced. No more events come; subscribe again.
    bool cut_off() const;

   private:
    friend class WatchHub;
    Subscription(WatchHub* hub, std::function<void()> wake) : hub_(hub), wake_(std::move(wake)) {}
    WatchHub* const hub_;
    const std::function<void()> wake_;
    // Guarded by the hub's mutex.
    std::deque<SharedEvent> queue_;
    size_t bytes_ = 0;
    bool cut_off_ = false;
  };

  explicit WatchHub(Limits limits) : limits_(limits) {}
  WatchHub() : WatchHub(Limits()) {}

  // Adds an event with a new revision. Call it in the order of revisions.
  void Publish(SharedEvent event);
  // Sends an event that belongs to no revision, such as a shard's new leader. It is not kept.
  void PublishVolatile(SharedEvent event);
  // The whole state was replaced: cuts off all subscribers and forgets all events.
  void Reset();

  // Subscribes to events after revision `from`. The first event depends on what is still known:
  //   - `from` is 0, or older events are needed than are kept: the result of `snapshot`.
  //   - Otherwise the kept events, then the result of `missed`, if it is given and returns an event. That contains what
  //     belongs to no revision and may have changed in the meantime, such as the shards' leaders.
  // Events of PublishVolatile follow after that, so the latest leader comes last. The caller must prevent calls of
  // Publish during this call, by the state's lock, so that no event is lost. `wake` is called on the publisher's thread
  // when there is a new event or the subscriber was cut off.
  std::unique_ptr<Subscription> Subscribe(Revision from, Revision now, const std::function<SharedEvent()>& snapshot,
                                          std::function<void()> wake,
                                          const std::function<SharedEvent()>& missed = nullptr);

  size_t subscribers() const;

 private:
  void Enqueue(Subscription* subscription, const SharedEvent& event, size_t bytes);

  const Limits limits_;
  mutable std::mutex mutex_;
  struct Kept {
    SharedEvent event;
    size_t bytes;
  };
  std::deque<Kept> history_;
  size_t history_bytes_ = 0;
  uint64_t history_begin_ = 0;  // all events with greater revisions are in history_; valid only if history_valid_
  bool history_valid_ = false;
  std::set<Subscription*> subscriptions_;
};

}  // namespace terrane::metadata
