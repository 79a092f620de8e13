// Finds the place of a document among some chunks of one collection. Pure.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "document/shard_key.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// `chunks` come in the order of their keys. nullopt: none of them has the key.
inline std::optional<size_t> PlaceOfKey(const std::vector<v1::Chunk>& chunks, std::string_view key) {
  const auto next =
      std::ranges::partition_point(chunks, [key](const v1::Chunk& chunk) { return chunk.range().min() <= key; });
  if (next == chunks.begin()) return std::nullopt;
  const v1::KeyRange& range = std::prev(next)->range();
  return range.unbounded() || key < range.max() ? std::optional<size_t>(next - chunks.begin() - 1) : std::nullopt;
}

// Sets its key and id to those that the document has under this pattern.
inline absl::Status AddressChange(const document::ShardKeyPattern& pattern, std::string_view document,
                                  v1::ShardChangeFile::Change* change) {
  TERRANE_ASSIGN_OR_RETURN(*change->mutable_shard_key(), pattern.EncodeWithNulls(document));
  TERRANE_ASSIGN_OR_RETURN(*change->mutable_id(), document::EncodeIdFromDocument(document));
  return absl::OkStatus();
}

// The number that passes the collection's write gate.
inline uint64_t WriterFor(const v1::Collection& collection) {
  return collection.write_gate().closed() ? collection.write_gate().number() : 0;
}

}  // namespace terrane::tools
