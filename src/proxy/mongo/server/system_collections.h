// What tools look for in the databases `admin`, `local` and `config`. No shard stores it.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Fails if command.collection is the oplog. Its readers would take an empty one for a database without changes.
absl::Status RefuseOplog(const Command& command);
// All documents of command.collection, which is in `local`.
absl::Status ReadLocalCollection(const Command& command, Documents* documents);

// Whether command.collection is one of those that the next function lists, and has indexes and sizes as in MongoDB.
bool IsListedSystemCollection(const Command& command);

// Adds the entries of listCollections for those collections of the command's database on which its user has one of these
// actions.
void ListSystemCollections(const Command& command, access::Actions actions, bool name_only, Documents* entries);

}  // namespace terrane::mongo
