// Finds the documents of a range that a filter may match. Reads and changes of many documents use it.
#pragma once

#include <memory>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "common/key_range.h"
#include "document/filter.h"
#include "document/shard_key.h"
#include "shard/core.h"
#include "shard/read/index_lookup.h"
#include "storage/read_view.h"

namespace terrane::shard {

// Returns the shard key of the copy's collection. kUnavailable: the copy is no longer on this shard.
absl::StatusOr<document::ShardKeyPattern> PatternOf(const Core& core, CopyId copy);

// What a search of several chunks of one collection finds out only once.
struct SearchMemory {
  std::optional<uint64_t> index_changes;                                       // for IndexesIn
  absl::StatusOr<document::ShardKeyPattern> pattern = absl::UnknownError("");  // until it is read
  std::optional<document::Targets> targets;
  std::shared_ptr<const IndexesOfCopy> indexes;  // among which `chosen` was chosen; null: there are none
  std::optional<IndexPlan> chosen;
};

// Returns a cursor over the documents whose shard keys the filter allows, in key order. If the filter names keys ({_id:
// {$in: [..]}}), looks up each of them instead of scanning the documents in between. The same for `_id`s, and for the
// values of an index, if it leads to few documents (index_lookup.h). `indexes` are those of the view, or null. The view
// must outlive the cursor. `plan`, if it is not null, gets what was chosen and why.
std::unique_ptr<storage::DocumentCursor> Candidates(const storage::ReadView& view, CopyId copy, const KeyRange& range,
                                                    const document::ShardKeyPattern& pattern,
                                                    const document::Filter& filter, const IndexesOfCopy* indexes,
                                                    terrane::v1::SearchPlan* plan = nullptr);

// Like Candidates, for a page of a read: the cursor begins after the document that `resume` names, and uses the indexes of the
// view, or only the one that `hint` names (WithHint).
absl::StatusOr<std::unique_ptr<storage::DocumentCursor>> CandidatesAfter(
    const Core& core, const storage::ReadView& view, CopyId copy, const KeyRange& range, const document::Filter& filter,
    std::string_view resume, std::string_view hint = {}, terrane::v1::SearchPlan* plan = nullptr,
    SearchMemory* memory = nullptr);

}  // namespace terrane::shard
