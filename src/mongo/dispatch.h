// Finds the function for a command.
#pragma once

#include <string_view>
#include <vector>

#include "mongo/command.h"

namespace terrane::mongo {

// Checks what all commands have in common, and runs the command.
Task Dispatch(Command& command);

// The names of all commands that work.
std::vector<std::string_view> CommandNames();

}  // namespace terrane::mongo
