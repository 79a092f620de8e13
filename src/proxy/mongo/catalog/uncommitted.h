// A transaction makes a collection at once, because its writes need one. While it is open, all proxies leave the collection
// out of their lists, unless another client has created or filled it too. The collection's record has a time at which that
// ends anyway, because the transaction's proxy may die.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// For the request that creates command.collection; see v1::Collection::unlisted_until_ms.
int64_t UnlistedUntil(const Command& command);
// The command has made command.collection, or would have made it.
Task NoteCreation(Command& command, bool is_new);
// Call it before the command's transaction commits or aborts.
Task ListCreatedCollections(Command& command);

// Cheap. True: ask IsUncommitted.
bool MayBeUncommitted(const Command& command, const std::string& collection);
Task IsUncommitted(Command& command, const std::string& collection, bool* is_uncommitted);

}  // namespace terrane::mongo
