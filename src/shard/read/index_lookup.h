// Finds documents through an index.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "common/key_range.h"
#include "document/filter.h"
#include "document/index/index_key.h"
#include "shard/core.h"
#include "shard/state/indexes.h"
#include "storage/read_view.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

// An index that leads to more documents than this is not used: a scan then costs about as much, and needs no memory.
inline constexpr size_t kMostLookups = 50'000;
// The same if the view may not use the disk. Then other requests wait for this one.
inline constexpr size_t kFewLookups = 64;

// The indexes as of the view; null if there are none. An index that was built or dropped since then lacks entries in the
// view, or has them no more, so the latest state would not do. `changes_before`: Applier::IndexChanges before a leader took the
// view. It saves a read if nothing has changed since.
absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> IndexesIn(const Core& core, const storage::ReadView& view,
                                                               CopyId copy,
                                                               std::optional<uint64_t> changes_before = std::nullopt);
// Only the index that a request names; "$natural" means none. An empty hint changes nothing. kInvalidArgument with
// BAD_FILTER: there is no such index, or it is not complete. `indexes` may be null.
absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> WithHint(std::shared_ptr<const IndexesOfCopy> indexes,
                                                              std::string_view hint);

struct IndexPlan {
  const CopyIndex* index = nullptr;
  document::IndexSearch search;
};
// The index with the narrowest bounds for the filter; nullopt: none helps. Pure.
std::optional<IndexPlan> ChooseIndex(const IndexesOfCopy& indexes, const document::Filter& filter);

// Returns a cursor over the documents of `range` that have an entry in the plan's bounds, in key order, each once. So the
// order does not depend on the index, and a page can be followed by one that another shard answers. Null: there are more
// than `most` entries. The view must outlive the cursor. `explained` gets what was done; it can be null.
std::unique_ptr<storage::DocumentCursor> LookUp(const storage::ReadView& view, CopyId copy, const KeyRange& range,
                                                const IndexPlan& plan, terrane::v1::SearchPlan* explained,
                                                size_t most = kMostLookups);

}  // namespace terrane::shard
