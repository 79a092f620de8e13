// The table of all replicas in `terrane status`. Pure.
#pragma once

#include <string>
#include <vector>

#include "terrane/v1/cluster.pb.h"

namespace terrane::tools {

// The titles, then a line for each replica. Empty: an older server, which names none.
std::vector<std::string> ReplicaTable(const v1::StatusResponse& status);

}  // namespace terrane::tools
