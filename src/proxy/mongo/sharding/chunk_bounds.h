// The bounds of chunks as MongoDB shows them: all fields of the shard key, MinKey and MaxKey for the ends, and a hash as
// a long. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/shard_key.h"

namespace terrane::mongo {

// `encoded`: nullopt for the end of all keys.
std::string ShowBound(const document::ShardKeyPattern& pattern, std::optional<std::string_view> encoded);

// Returns the encoded key. In a hashed field, a long is the hash itself, MinKey and MaxKey are the ends, and any other
// value is hashed.
absl::StatusOr<std::string> ReadBound(const document::ShardKeyPattern& pattern, std::string_view bound);

}  // namespace terrane::mongo
