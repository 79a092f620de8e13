// Identifies one start of a replica's data directory: a counter, followed by random bits. Someone may put back last
// week's copy of a disk and start it. Its counter then continues from the old value and may reach the value of the real
// disk, but the random bits differ. So the old copy is recognized and cannot vote (trap T51).
#pragma once

#include <cstdint>

namespace terrane {

inline constexpr int kStartMarkBits = 24;

// The counter. Numbers of old programs have no random bits and are the counter itself.
inline uint64_t StartCount(uint64_t start) {
  return start >> kStartMarkBits != 0 ? start >> kStartMarkBits : start;
}

// The number for the next start of a directory whose last one was `last` (0: it was never started).
inline uint64_t NextStart(uint64_t last, uint64_t random) {
  return (StartCount(last) + 1) << kStartMarkBits | (random & ((uint64_t{1} << kStartMarkBits) - 1));
}

// Whether `start` comes from an old copy of a directory whose latest known start is `known`: its counter is smaller, or
// the same with other random bits.
inline bool IsOldCopy(uint64_t start, uint64_t known) {
  if (start == known) return false;
  const bool marked = start >> kStartMarkBits != 0 && known >> kStartMarkBits != 0;
  return marked ? StartCount(start) <= StartCount(known) : start < known;
}

}  // namespace terrane
