// The hybrid times at which the changes of one entry count. Each plain write has its own, and so has each statement of a bulk
// that commits together. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

struct EntryTimes {
  // `write` is a WriteEntry or an OplogEntry.
  static EntryTimes OfWrite(uint64_t first, const auto& write) {
    const uint32_t step = std::max(write.time_step(), 1U);
    return {first, uint64_t{write.later_times()} * step, step};
  }
  static EntryTimes OfCommit(uint64_t first, const google::protobuf::RepeatedPtrField<terrane::v1::WriteEntry>& parts) {
    return {first, parts.empty() ? 0 : parts[0].longest_delay(), 0};
  }
  static EntryTimes Of(uint64_t first, const terrane::v1::ShardEntry& entry) {
    return entry.has_transaction() ? OfCommit(first, entry.transaction().parts()) : OfWrite(first, entry.write());
  }

  uint64_t last() const { return first + span; }
  // `number` counts the changes of the entry. A capped collection adds changes to an entry. They share the last time.
  uint64_t OfChange(size_t number, const terrane::v1::Change& change) const {
    return first + std::min<uint64_t>(number * step + change.delay(), span);
  }

  uint64_t first = 0;
  uint64_t span = 0;
  uint32_t step = 0;
};

}  // namespace terrane::shard
