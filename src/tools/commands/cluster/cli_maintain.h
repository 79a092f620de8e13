// terrane node maintain, terrane region maintain
#pragma once

#include "tools/cli_command.h"

namespace terrane::tools {

enum class Maintained { kNode, kRegion };
void AddMaintainCommand(Command& group, Cli& cli, Maintained what);

}  // namespace terrane::tools
