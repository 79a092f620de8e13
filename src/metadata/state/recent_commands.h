// Which collections the last commands have concerned. It is only in memory. Proxies wait here on behalf of their change streams.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/runtime/long_polls.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

// Thread-safe. It may report a change that is none, but misses none.
class RecentCommands {
 public:
  struct Change {
    uint64_t time = 0;
    std::string name;  // empty: any collection
  };
  static constexpr size_t kKept = 10'000;

  // ---- for the state machine ----
  // Call it before others can read the state that the command has left.
  void Note(const State& state, const Applied& applied, uint64_t time);
  // The state has come from a snapshot, or this node begins to lead.
  void Forget();
  // Answers those who wait for what these two have noted.
  void Publish();

  // After Forget, any collection counts as changed up to the latest time that other clocks can show now.
  void AssumeBefore(HybridClock& clock);
  std::vector<Change> After(uint64_t time) const;
  bool Concern(std::string_view scope, uint64_t from) const;
  // Calls `then` when there is a change after `time`, when the caller asks again, or at Stop.
  void Await(uint64_t caller, uint64_t time, std::function<bool()> cancelled, std::function<void()> then);
  void Stop();
  bool stopped() const;

 private:
  using Polls = LongPolls<uint64_t>;
  void Add(std::string_view name, uint64_t time) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  uint64_t Latest() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::deque<Change> changes_ ABSL_GUARDED_BY(mutex_);                // their times do not decrease
  std::optional<uint64_t> unknown_until_ ABSL_GUARDED_BY(mutex_){0};  // nullopt: until AssumeBefore
  uint64_t last_name_change_ ABSL_GUARDED_BY(mutex_) = 0;
  Polls polls_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
