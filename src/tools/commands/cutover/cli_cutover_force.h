// terrane cutover back --force
#pragma once

#include <string>

#include "tools/cli_command.h"
#include "tools/commands/cutover/cli_cutover_file.h"

namespace terrane::tools {

// Prints what may be lost, and returns the exit code. Terrane may be away.
absl::StatusOr<int> ForceCutoverBack(Cli& cli, const std::string& file);

// Whether the source says so. It waits only briefly, and asks for no password.
absl::StatusOr<bool> WasCutoverForcedBack(const Cli& cli, const CutoverFile& file, int64_t cutover);

}  // namespace terrane::tools
