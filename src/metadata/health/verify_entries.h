// The part of `terrane verify` that compares a global index with the documents.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

class Node;

// Returns the findings. Leftover entries are none, but `repairs` has them removed. `goes_on` is called often, with the number of
// documents so far; its error ends the check. Blocks.
absl::StatusOr<std::vector<std::string>> VerifyEntries(Node& node, const v1::Collection& collection,
                                                       const v1::Index& index, bool repairs,
                                                       const std::function<absl::Status(int64_t)>& goes_on);

}  // namespace terrane::metadata
