// The hybrid times at which the changes of one entry count. Each plain write has its own. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace terrane::shard {

struct EntryTimes {
  uint64_t first = 0;
  uint32_t later = 0;  // see WriteEntry.later_times

  uint64_t last() const { return first + later; }
  // A capped collection adds changes to an entry. They share the last time.
  uint64_t OfChange(size_t number) const { return first + std::min<uint64_t>(number, later); }
};

}  // namespace terrane::shard
