// Finds the function for a command.
#pragma once

#include "mongo/command.h"

namespace terrane::mongo {

// Checks what all commands have in common, and runs the command.
Task Dispatch(Command& command);

}  // namespace terrane::mongo
