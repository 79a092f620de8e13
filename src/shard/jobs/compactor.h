// Decides when a replica gives back the space of deleted data: while it is quiet, and while its disk is full. Under writes
// the store does that by itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "shard/core.h"

namespace terrane::shard {

// Store::Compact for what this replica has. Blocks. Thread-safe.
absl::StatusOr<storage::CompactResult> CompactStore(const Core& core, uint64_t least_percent,
                                                    std::function<bool()> cancelled);

// Use it from one thread, which it may keep for long.
class Compactor {
 public:
  static constexpr std::chrono::seconds kInterval{5};

  Compactor(const Core* core, std::function<bool()> cancelled) : core_(*core), cancelled_(std::move(cancelled)) {}
  // Call it once in each interval.
  void Run();

 private:
  const Core& core_;
  const std::function<bool()> cancelled_;
  Position applied_;
  // A snapshot or a lack of space can keep the garbage. The attempts then become rarer, until more is applied.
  std::chrono::seconds pause_ = kInterval;
  MonotonicTime not_before_{0};
};

}  // namespace terrane::shard
