// The hold queue with a lock, a timer and workers.
#pragma once

#include <atomic>
#include <mutex>
#include <string_view>
#include <vector>

#include "cluster/routing/route_table.h"
#include "common/base/clock.h"
#include "common/runtime/executor.h"
#include "common/runtime/timer.h"
#include "proxy/route/hold_queue.h"

namespace terrane::proxy {

// Thread-safe. Requests are resumed on the executor.
class Holds {
 public:
  // All must outlive this object. Stop executor and timer before destroying it, the timer first.
  Holds(HoldLimits limits, Clock* clock, Executor* executor, Timer* timer)
      : clock_(clock), executor_(executor), timer_(timer), ask_every_(limits.probe_every), queue_(limits) {}

  // See HoldQueue. If a hold is older than 200 ms, the function given to OnLongHold is called once in each
  // `limits.probe_every`.
  HoldQueue::Answer OnFenced(CollectionId collection, const routing::ChunkRoute& refused, MoveRef attempt,
                             const routing::RouteTable& table, std::string_view key, HoldQueue::Request& request);
  HoldQueue::Answer Join(CollectionId collection, const routing::ChunkRoute& route, HoldQueue::Request& request);
  void OnRoutes(const routing::ChunkMap& map);
  // Ends all holds with UNAVAILABLE. Later ones end at once.
  void Stop();

  // Call it when the process starts.
  void OnLongHold(std::function<void()> fn) { on_long_hold_ = std::move(fn); }

  size_t held_requests() const;

 private:
  void Tick();
  void Run(std::vector<HoldQueue::Resumed> resumed);

  Clock* const clock_;
  Executor* const executor_;
  Timer* const timer_;
  std::function<void()> on_long_hold_;
  // Not more often than this, because the answer is the whole map, from the leader that must commit the switch (trap
  // T35).
  const std::chrono::milliseconds ask_every_;
  mutable std::mutex mutex_;
  HoldQueue queue_;
  MonotonicTime asked_{};
  bool ticking_ = false;
  bool stopped_ = false;
  std::atomic<bool> open_{false};  // avoids taking the lock while there is no hold
};

}  // namespace terrane::proxy
