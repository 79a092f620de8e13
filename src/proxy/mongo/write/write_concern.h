// Obeys `wtimeout`, and a `w` that asks for more than a majority.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Whether the command's write concern has either.
bool HasStrictWriteConcern(Command& command);

// Runs the command, and waits until `w` voters of each shard have its writes, or all if there are fewer. Adds
// writeConcernError to the reply if that takes too long.
Task RunWithWriteConcern(Command& command, std::function<Task()> run);

}  // namespace terrane::mongo
