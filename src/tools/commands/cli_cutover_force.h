// terrane cutover back --force
#pragma once

#include <string>

#include "tools/cli_command.h"

namespace terrane::tools {

// Prints what may be lost, and returns the exit code. Terrane may be away.
absl::StatusOr<int> ForceCutoverBack(Cli& cli, const std::string& file);

}  // namespace terrane::tools
