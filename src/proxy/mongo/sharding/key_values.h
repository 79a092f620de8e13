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

// As ReadEach, with the simple collation.
Task ReadKeys(Command& command, const ArrayBuilder& stages, const std::function<bool(std::string_view)>& take);

}  // namespace terrane::mongo
