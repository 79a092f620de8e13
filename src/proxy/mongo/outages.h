// What a command that only reads does when a shard or the metadata service has no majority.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// For a command that changes no data, before it runs.
void PrepareForOutages(Command& command);
// Reads the field allowPartialResults of a find.
void ReadAllowPartialResults(Command& command);
// Sets `is_enough` if the metadata service is away, and the read preference lets the routes of this proxy stand in for it.
Task CheckRoutesAreEnough(Command& command, bool* is_enough);

}  // namespace terrane::mongo
