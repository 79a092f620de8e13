// What the commands of the group `terrane stream` share.
#pragma once

#include "tools/cli_command.h"

namespace terrane::tools {

void AddStreamRunCommand(Command& group, Cli& cli);

}  // namespace terrane::tools
