// The collections and indexes that open transactions have created.
//
// A transaction makes them at once, because its writes need them. They belong to a step of the metadata service, which
// removes them unless the transaction commits (docs/internals/steps.md). Until then, proxies leave the collections out of
// their lists. Below feature level 21 they stay in any case, and a time in the collection's record ends the hiding.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// For a request that creates a collection or an index. Begins the step of the command's transaction if it has none yet.
// `step` is 0 if the request belongs to none.
Task JoinStep(Command& command, uint64_t* step);
// Below feature level 21, for the request that creates command.collection; see v1::Collection::unlisted_until_ms.
int64_t UnlistedUntil(const Command& command);
// The command has made command.collection or an index of it, or would have made it.
Task NoteCreation(Command& command, bool is_new);

// Cheap. Whether another client's open transaction has created command.collection. Then call Contest before using it.
bool MustContest(const Command& command);
// Afterwards the collection is gone, or stays for this command too. The routes show which.
Task Contest(Command& command);

// Call it before the command's transaction commits. After an error, do not send the commit.
Task PrepareCreations(Command& command);
// Call it when a commit or abort has ended with `status`. Returns the status for the client.
Task EndCreations(Command& command, absl::Status status);
// Below feature level 21, call it before the command's transaction aborts.
Task ListCreatedCollections(Command& command);

// Cheap. True: ask IsUncommitted.
bool MayBeUncommitted(const Command& command, const std::string& collection);
Task IsUncommitted(Command& command, const std::string& collection, bool* is_uncommitted);

}  // namespace terrane::mongo
