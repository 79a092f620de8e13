// What a shard reports about itself in each heartbeat.
#pragma once

#include <chrono>
#include <mutex>

#include "common/runtime/metrics.h"
#include "common/runtime/store_memory.h"
#include "shard/core.h"
#include "shard/server/stored_figures.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::shard {

// Thread-safe. Waits for the disk at most a second (stored_figures.h).
class StatisticsCollector {
 public:
  explicit StatisticsCollector(const Core* core, const StoreMemory& memory = {})
      : core_(core), memory_(memory), since_(core->clock->Now()) {}

  // Rates and percentiles cover the time since the last call, or the last call that is at least a second old.
  terrane::v1::ShardStatistics Collect();
  // Does not change what Collect returns.
  void WriteMetrics(metrics::Page* page) const;
  // Does not block.
  void AddReplicas(terrane::v1::ShardStatistics* statistics) const;

 private:
  // All but the rates.
  terrane::v1::ShardStatistics Sizes() const;
  // What needs the store.
  terrane::v1::ShardStatistics ReadStore() const;
  void AddOplog(terrane::v1::ShardStatistics* statistics) const;
  void AddCache(terrane::v1::ShardStatistics* statistics) const;
  void AddRates(terrane::v1::ShardStatistics* statistics);

  const Core* const core_;
  const StoreMemory memory_;
  std::mutex mutex_;
  MonotonicTime since_;
  uint64_t reads_ = 0;
  uint64_t writes_ = 0;
  double reads_per_second_ = 0;
  double writes_per_second_ = 0;
  double p99_ms_ = 0;
  mutable StoredFigures stored_{[this] { return ReadStore(); }};
};

}  // namespace terrane::shard
