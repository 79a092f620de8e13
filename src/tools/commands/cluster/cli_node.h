// How commands print a node of `terrane serve`.
#pragma once

#include <string>

#include "terrane/v1/cluster.pb.h"

namespace terrane::tools {

// "metadata (leader), s1", "spare"
std::string RolesOf(const v1::NodeInfo& node);
// "retires, silent for 12 s". Empty: it answers, and that is all.
std::string RemarksOn(const v1::NodeInfo& node);

}  // namespace terrane::tools
