// Finds the function for a command.
#pragma once

#include "proxy/mongo/command.h"
#include "proxy/mongo/command_table.h"

namespace terrane::mongo {

// Checks what all commands have in common, and runs the command.
Task Dispatch(Command& command);

// Only those checks. They have no effect. REQUIRES: the command names no session and no time.
absl::Status AdmitForCheck(Command& command, const KnownCommand* known, bool in_transaction);

}  // namespace terrane::mongo
