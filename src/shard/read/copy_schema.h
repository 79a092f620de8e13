// The shard key and the indexes of a copy.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "shard/core.h"
#include "shard/state/indexes.h"
#include "storage/planner/executor.h"

namespace terrane::shard {

// kUnavailable: the copy is no longer on this shard.
absl::StatusOr<document::ShardKeyPattern> PatternOf(const Core& core, CopyId copy);
absl::StatusOr<document::ShardKeyPattern> PatternOf(const Ownership& ownership, CopyId copy);
absl::StatusOr<CollectionId> CollectionOf(const Core& core, CopyId copy);

// The indexes as of the view; null if there are none. An index that was built or dropped since then lacks entries in the
// view, or has them no more, so the latest state would not do. `changes_before`: Applier::IndexChanges before a leader took the
// view. It saves a read if nothing has changed since.
absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> IndexesIn(const Core& core, const storage::ReadView& view,
                                                               CopyId copy,
                                                               std::optional<uint64_t> changes_before = std::nullopt);

// Sets the indexes that a search may use. kInvalidArgument with BAD_FILTER: there is no complete one with the name `hint`.
absl::Status SetUsableIndexes(const IndexesOfCopy* indexes, std::string_view hint,
                              const terrane::v1::SearchOptions& options, document::Collation asked,
                              search::Schema* schema);

// A driver that names an index and no sort expects the order of that index. With arrays, it is no order of documents. Without
// parts: the key order.
inline document::SortOrder OrderOfHint(const search::Schema& schema) {
  if (!schema.forced || schema.indexes[0].array_fields != 0 ||
      schema.indexes[0].key->kind() != document::IndexKey::Kind::kPlain)
    return {};
  return document::SortOrder(schema.indexes[0].key->parts());
}

struct ChunksSize {
  search::CopySize size;
  bool exact = true;  // the ranges cover their chunks
};
// Of the chunks that the ranges touch, from their running digests. The ranges are in order.
absl::StatusOr<ChunksSize> SizeOfChunks(const storage::ReadView& view, CopyId copy,
                                        const std::vector<KeyRange>& ranges);
ChunksSize SizeOfChunks(const Ownership& ownership, CopyId copy, const std::vector<KeyRange>& ranges);

}  // namespace terrane::shard
