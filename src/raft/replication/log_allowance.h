// How much log a replica may keep for members that lack it. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/disk.h"

namespace terrane::replication {

// `limit` 0: a tenth of the disk.
constexpr uint64_t LogAllowance(uint64_t limit, uint64_t log_bytes, const DiskSpace& space, uint64_t reserve) {
  const uint64_t wanted_free = RoomToKeepFree(space.total_bytes, reserve);
  const uint64_t room = log_bytes + space.free_bytes;
  return std::min(limit != 0 ? limit : space.total_bytes / 10, room - std::min(room, wanted_free));
}

}  // namespace terrane::replication
