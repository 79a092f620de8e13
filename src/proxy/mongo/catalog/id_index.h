// Drivers expect ranges and sorts by `_id` to be quick. If the shard key does not begin with {_id: 1}, that takes a stored
// index. It is an ordinary one with the name and key of IdIndex(), and not unique.
#pragma once

#include <optional>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Creates or drops that index of command.collection, as its shard key demands. It is no error if the collection cannot
// have it. `waits`: until it is built.
Task FitIdIndex(Command& command, bool waits = true);

// Below feature level 20, an `_id` may be longer than a value of an index. The user did not create this index, so
// Terrane drops it to accept such a write.
bool MustDropIdIndex(const Command& command, const v1::BulkOperation& statement);
Task DropIdIndex(Command& command);

// The same change as a statement, if it may insert a long `_id`.
std::optional<v1::BulkOperation> UpsertOfLongId(const v1::FindAndModifyRequest& request);

}  // namespace terrane::mongo
