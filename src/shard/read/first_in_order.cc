#include "shard/read/first_in_order.h"

#include <string>
#include <vector>

#include "common/status.h"
#include "shard/read/candidates.h"
#include "shard/read/sorted_search.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace {

// The shard key of the first match, or all of `range` if no index has the order. nullopt: nothing matches.
absl::StatusOr<std::optional<KeyRange>> RangeOfFirst(const Core& core, const CallState& call,
                                                     const storage::ReadView& view, CopyId copy, const KeyRange& range,
                                                     const document::Filter& filter, const document::SortOrder& sort) {
  // Beyond this, reading the documents in the order of their keys costs less.
  constexpr int kMostPlaces = 20'000;
  if (sort.parts().empty()) return range;
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(core, copy));
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core, view, copy));
  const std::vector<KeyRange> ranges = {range};
  const SortedSearch search{view, copy, ranges, pattern, filter, indexes.get(), sort};
  TERRANE_ASSIGN_OR_RETURN(const OpenedSearch opened, OpenSorted(search, std::nullopt, std::nullopt));
  if (opened.source == nullptr) return range;
  const bool equals_come_by_key = !opened.order.descending_keys && opened.order.fields.parts() == sort.parts();
  SortedSource& source = *opened.source;
  std::optional<KeyRange> first;
  std::string first_values;
  for (int visited = 1; source.Valid(); source.Next(), ++visited) {
    if (visited > kMostPlaces) return range;
    if (visited % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call.Check(*core.clock));
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> document, source.Document());
    if (!document) continue;
    if (first && sort.KeyOf(*document) != first_values) break;
    if ((first && source.place().shard_key >= first->min) || !filter.Matches(*document)) continue;
    first = RangeOfKey(source.place().shard_key);
    if (equals_come_by_key) break;
    first_values = sort.KeyOf(*document);
  }
  TERRANE_RETURN_IF_ERROR(source.status());
  return first;
}

}  // namespace

absl::StatusOr<std::unique_ptr<storage::DocumentCursor>> CandidatesForFirst(const Core& core, const CallState& call,
                                                                            const storage::ReadView& view, CopyId copy,
                                                                            const KeyRange& range,
                                                                            const document::Filter& filter,
                                                                            const document::SortOrder& sort) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<KeyRange> first,
                           RangeOfFirst(core, call, view, copy, range, filter, sort));
  if (first == range) return CandidatesAfter(core, view, copy, range, filter, /*resume=*/"");
  return view.Documents(copy, first.value_or(KeyRange{range.min, range.min}));
}

}  // namespace terrane::shard
