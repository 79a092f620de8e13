// Drivers expect ranges and sorts by `_id` to be quick. If the shard key does not begin with {_id: 1}, that takes a stored
// index. It is an ordinary one with the name and key of IdIndex(), and not unique.
#pragma once

#include "mongo/command.h"

namespace terrane::mongo {

// Creates or drops that index of command.collection, as its shard key demands. It is no error if the collection cannot
// have it. `waits`: until it is built.
Task FitIdIndex(Command& command, bool waits = true);

// An `_id` may be longer than a value of an index. Nobody has asked for this index, so it must not refuse a write: drop
// it first. `bson` is a document to insert, or the filter or change of an upsert.
bool HasLongId(std::string_view bson);
Task DropIdIndex(Command& command);

}  // namespace terrane::mongo
