// What an operator should know before a chunk moves by hand. Pure.
#pragma once

#include <string>
#include <vector>

#include "terrane/v1/cluster.pb.h"

namespace terrane::tools {

// A sentence for each zone that the chunk would leave, and one if it would have too few copies.
std::vector<std::string> WarningsAboutMove(const v1::StatusResponse& cluster, const v1::Collection& collection,
                                           const v1::KeyRange& chunk, const std::string& target);

}  // namespace terrane::tools
