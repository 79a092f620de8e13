// The database `config`, in which mongosh and other tools look for the layout of a sharded cluster. Its documents are
// made for each read: version, shards, mongos, databases, collections, chunks, tags, settings and changelog.
#pragma once

#include <string_view>

#include "common/base/ids.h"
#include "proxy/mongo/command.h"

namespace terrane::mongo {

inline std::string_view DatabaseOf(std::string_view collection) {
  return collection.substr(0, collection.find('.'));
}
inline bool IsConfig(std::string_view collection) {
  return DatabaseOf(collection) == "config";
}

// All documents of command.collection. Refresh the routes before; a search for a missing collection does that.
Task ReadConfig(Command& command, Documents* documents);

}  // namespace terrane::mongo
