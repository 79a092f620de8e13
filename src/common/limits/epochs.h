// Each rebuild of the metadata service begins an epoch (docs/internals/disasters.md). Revisions, tokens and the ids of moves begin
// anew at a multiple of kNumbersOfAnEpoch, so each of them tells which service has issued it.
#pragma once

#include <cstdint>

namespace terrane {

// At 1,000 commands a second, that lasts 30 years.
inline constexpr uint64_t kNumbersOfAnEpoch = 1'000'000'000'000;

constexpr uint32_t EpochOf(uint64_t number) {
  return static_cast<uint32_t>(number / kNumbersOfAnEpoch);
}
constexpr uint64_t FirstOfEpoch(uint32_t epoch) {
  return epoch * kNumbersOfAnEpoch + 1;
}

}  // namespace terrane
