// Drivers expect ranges and sorts by `_id` to be quick. If the shard key does not begin with {_id: 1}, that takes a stored
// index. It is an ordinary one with the name and key of IdIndex(), and not unique.
#pragma once

#include <optional>

#include "mongo/command.h"

namespace terrane::mongo {

// Creates or drops that index of command.collection, as its shard key demands. It is no error if the collection cannot
// have it. `waits`: until it is built.
Task FitIdIndex(Command& command, bool waits = true);

// An `_id` may be longer than a value of an index from before feature level 20. Nobody has asked for this index, so it gives
// way to such a write, and from that level on is built again in a format that takes any length. But it stays if the write is
// refused for another reason. One object serves the writes of one command to command.collection.
class LongIdWrites {
 public:
  explicit LongIdWrites(Command* command) : command_(*command) {}

  // Whether the statement must run between the next two calls.
  bool Concern(const v1::BulkOperation& statement) const;
  // Tries the statement in a transaction that never commits, and drops the index if it inserts a document there. An error
  // is that of the statement, which must not run then.
  Task Before(const v1::BulkOperation& statement);
  // In the client's own transaction the statement needs no trial, because only the commit minds the index.
  Task AfterSuccess();

 private:
  Task Try(const v1::BulkOperation& statement, bool* inserts);
  Task Drop();

  Command& command_;
  bool may_have_index_ = true;
};

// The same change as a statement, if it may insert a long `_id`.
std::optional<v1::BulkOperation> UpsertOfLongId(const v1::FindAndModifyRequest& request);

}  // namespace terrane::mongo
