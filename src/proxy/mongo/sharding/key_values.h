// Reads the values that a key has in the documents of command.collection. Shard keys know no collation.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "document/shard_key.h"
#include "proxy/mongo/command.h"

namespace terrane::mongo {

// An expression for {0: .., 1: ..}, with null for a missing field. Such documents compare like the keys.
Builder ValuesOfKey(const document::ShardKeyPattern& pattern);
// Gives those values the names of their fields.
Builder NamedValues(const document::ShardKeyPattern& pattern, std::string_view values);

// Whether the user may learn those values: by the right to read, or because the bounds of chunks show the same fields.
bool MaySeeValues(const Command& command, const document::ShardKeyPattern& pattern);

// As ReadEach, with the simple collation. The audit log records it as an access.
Task ReadKeys(Command& command, const ArrayBuilder& stages, const std::function<bool(std::string_view)>& take);

}  // namespace terrane::mongo
