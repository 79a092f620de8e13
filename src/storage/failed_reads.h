// Notices the failed reads that RocksDB's iterators hide. From 7.7 to 8.5, an iterator that cannot read the first block of
// a later file skips the rest of that level and reports no error (RocksDB's pull requests 11782 and 11786). Its statistics
// still tell: a block that misses the cache is then parsed or cached, unless the read has failed.
#pragma once

#include <rocksdb/statistics.h>
#include <rocksdb/version.h>

#include <cstdint>

namespace terrane::storage {

inline constexpr bool kIteratorsHideErrors = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 806;

// Tables need `read_amp_bytes_per_bit`, or they do not report the blocks that they parse.
class FailedReads : public rocksdb::Statistics {
 public:
  FailedReads() { set_stats_level(rocksdb::kExceptHistogramOrTimers); }

  // Calls `step`, and returns whether it could not read a block or open a file.
  template <typename Step>
  static bool During(const Step& step) {
    state = State::kFine;
    step();
    return state != State::kFine;
  }

  void recordTick(uint32_t type, uint64_t) override {
    if (type == rocksdb::NO_FILE_ERRORS) {
      state = State::kFailed;
    } else if (type == rocksdb::BLOCK_CACHE_DATA_MISS || type == rocksdb::BLOCK_CACHE_INDEX_MISS) {
      state = state == State::kFine ? State::kReading : State::kFailed;
    } else if (type == rocksdb::BLOCK_CACHE_DATA_ADD || type == rocksdb::BLOCK_CACHE_INDEX_ADD ||
               type == rocksdb::READ_AMP_TOTAL_READ_BYTES) {
      if (state == State::kReading) state = State::kFine;
    }
  }
  uint64_t getTickerCount(uint32_t) const override { return 0; }
  uint64_t getAndResetTickerCount(uint32_t) override { return 0; }
  void setTickerCount(uint32_t, uint64_t) override {}
  void histogramData(uint32_t, rocksdb::HistogramData*) const override {}
  void recordInHistogram(uint32_t, uint64_t) override {}
  bool HistEnabledForType(uint32_t) const override { return false; }

 private:
  enum class State { kFine, kReading, kFailed };
  static inline thread_local State state = State::kFine;
};

}  // namespace terrane::storage
