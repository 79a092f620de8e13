// Queries and their advice as lines for people. Pure.
#pragma once

#include <string>
#include <string_view>

#include "terrane/v1/workload.pb.h"

namespace terrane::tools {

// As one word of a shell's command line.
std::string ShellWord(std::string_view text);

// find shop.orders {"customer": ?} sort {"date": -1}
std::string QueryText(const terrane::v1::QueryShape& shape);
// terrane index create ...
std::string CommandFor(const terrane::v1::IndexProposal& proposal);

}  // namespace terrane::tools
