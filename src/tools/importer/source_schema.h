// Translates the options and indexes of a MongoDB collection, and names what Terrane lacks. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "terrane/v1/cluster.pb.h"

namespace terrane::tools {

struct SourceSchema {
  std::vector<v1::Index> indexes;       // without that of `_id`
  std::vector<std::string> not_copied;  // sentences for people
  v1::CollectionOptions options;
};

// `options` comes from listCollections, `indexes` from listIndexes. All are valid BSON.
SourceSchema TranslateSchema(std::string_view options, const std::vector<std::string>& indexes);

// Adds an index that would delete the same documents as the expiry of the collection.
std::vector<v1::Index> WithExpiryAsIndex(std::vector<v1::Index> indexes, const v1::CollectionOptions& options);

// The names may differ.
bool IndexesAgree(const v1::Index& a, const v1::Index& b);

}  // namespace terrane::tools
