// MongoDB has an index on each shard key. Here the documents lie in the order of that key, so the index is not stored.
// Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::mongo {

// With the name that drivers would give it.
v1::Index IndexOnKey(std::string_view shard_key);
// That index, unless one of the others has its key or name, the key is {_id: "hashed"}, or the collection is a time series.
std::optional<v1::Index> UnstoredKeyIndex(std::string_view shard_key, std::span<const v1::Index> others,
                                          const v1::CollectionOptions& options);
// The first fields of the shard key whose index has this name; empty: none. A refined key keeps its old name so.
std::string KeyPrefixNamed(std::string_view shard_key, std::string_view name);

// Whether no two documents can have the same shard key.
bool MakesKeyUnique(const v1::Index& index, std::string_view shard_key);

}  // namespace terrane::mongo
