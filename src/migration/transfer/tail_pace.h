// Chooses how much of the source's oplog the target applies at once. Pure.
//
// The target's own writes wait while a batch is applied. So batches are as small as they can be while the target still
// applies 1.5 times what arrives at the source.
#pragma once

#include <algorithm>
#include <cstdint>

namespace terrane::shard {

class TailPace {
 public:
  static constexpr int64_t kLeastBytes = 32 << 10;
  static constexpr int64_t kMostBytes = 4 << 20;

  // All are numbers of entries of the source's log.
  struct Batch {
    int64_t read = 0;
    int64_t arrived = 0;  // since the batch before
    int64_t lag = 0;      // after this one
  };
  void Update(const Batch& batch) {
    constexpr int64_t kMostBatchesToCatchUp = 1000;
    const int64_t needed = std::max(2 * batch.arrived, batch.lag / kMostBatchesToCatchUp);
    if (batch.lag > 0 && batch.read < needed) {
      bytes_ = std::min(kMostBytes, bytes_ + bytes_ / 4);
    } else if (batch.lag > 0 ? batch.read > 2 * needed : ++caught_up_ % 8 == 0) {
      bytes_ = std::max(kLeastBytes, bytes_ - bytes_ / 8);
    }
    may_rest_ = batch.arrived > 0 && bytes_ < kMostBytes / 8;
  }

  int64_t bytes() const { return bytes_; }
  // Whether a target that lags behind should leave the CPU to requests for a moment.
  bool may_rest() const { return may_rest_; }

 private:
  int64_t bytes_ = kLeastBytes;
  uint64_t caught_up_ = 0;  // batches after which there was no lag
  bool may_rest_ = false;
};

}  // namespace terrane::shard
