// Counts each thread's misses of the block cache. RocksDB 7.8 forgets that a read from memory was incomplete if it meets
// the first block of a later file, and skips that file. So cursors must notice it themselves.
#pragma once

#include <rocksdb/statistics.h>

#include <cstdint>

namespace terrane::storage {

class CacheMisses : public rocksdb::Statistics {
 public:
  CacheMisses() { set_stats_level(rocksdb::kExceptHistogramOrTimers); }

  static uint64_t& OfThisThread() {
    thread_local uint64_t misses = 0;
    return misses;
  }

  void recordTick(uint32_t type, uint64_t count) override {
    if (type == rocksdb::BLOCK_CACHE_MISS) OfThisThread() += count;
  }
  uint64_t getTickerCount(uint32_t) const override { return 0; }
  uint64_t getAndResetTickerCount(uint32_t) override { return 0; }
  void setTickerCount(uint32_t, uint64_t) override {}
  void histogramData(uint32_t, rocksdb::HistogramData*) const override {}
  void recordInHistogram(uint32_t, uint64_t) override {}
  bool HistEnabledForType(uint32_t) const override { return false; }
};

}  // namespace terrane::storage
