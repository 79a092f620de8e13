// Shard keys and ranges of chunks as text for people. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "document/shard_key.h"

namespace terrane::document {

// A bound of a chunk: {"k": 10}. A single hash is short and without trailing zeros: "hash:80". The smallest bound is
// "-inf".
std::string KeyText(const ShardKeyPattern& pattern, std::string_view encoded);

// The range of a chunk: [-inf, {"k": 10}) or [hash:80, +inf).
std::string RangeText(const ShardKeyPattern& pattern, const KeyRange& range);

// Reads the result of KeyText, or a document with the fields of the shard key, and returns the encoded key.
// kInvalidArgument says what was expected.
absl::StatusOr<std::string> ReadKeyText(const ShardKeyPattern& pattern, std::string_view text);

}  // namespace terrane::document
