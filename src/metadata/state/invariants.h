// Checks what must always be true of the metadata state, and returns a sentence for each violation. Pure. state.h
// explains the invariants M1 to M6.
#pragma once

#include <string>
#include <vector>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// Checks M1, M3, M4, M5 and M6 in a single state. Empty: all hold. Takes time proportional to the number of chunks.
std::vector<std::string> CheckInvariants(const v1::MetadataState& state);

// Checks M2, M5 and M6 between two states; `after` must be a later state of the same cluster.
std::vector<std::string> CheckHistory(const v1::MetadataState& before, const v1::MetadataState& after);

}  // namespace terrane::metadata
