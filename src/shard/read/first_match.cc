#include "shard/read/first_match.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/filter/filter_node.h"
#include "document/index/index_order.h"
#include "document/search/ranked_filter.h"
#include "document/work_meter.h"
#include "shard/read/copy_schema.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Moves to the next match, and puts it into `page` unless that has an earlier one. False: the page has ended.
absl::StatusOr<bool> OfferNextMatch(ShardSearch& search, const document::SortOrder& sort,
                                    v1::ShardFindFirstResponse* page) {
  std::string_view document;
  while (document.empty()) {  // a damaged index has entries without documents
    TERRANE_ASSIGN_OR_RETURN(const bool found, search.Next());
    if (!found) return false;
    TERRANE_ASSIGN_OR_RETURN(document, search.Document());
  }
  const auto sort_key = [&]() -> absl::StatusOr<std::string> {
    return sort.parts().empty() ? std::string() : document::SortKeyOf(search.plans().query.filter, sort, document);
  };
  TERRANE_ASSIGN_OR_RETURN(std::string place, document::Metered(sort_key));
  if (page->has_first()) {
    const bool ties_by_id = search.plans().schema.shard_key.is_spread() && place == page->sort_key();
    if (ties_by_id ? search.match().place.id >= page->first().id() : place >= page->sort_key()) return true;
  }
  page->mutable_first()->set_shard_key(std::string(search.stored_key()));
  page->mutable_first()->set_id(std::string(search.match().place.id));
  page->set_sort_key(std::move(place));
  return true;
}

// The proxy compares the matches of several shards by their sort keys. So this adds how the search has ordered its ties.
absl::Status AddTiesToSortKey(ShardSearch& search, v1::ShardFindFirstResponse* page) {
  const search::Plans& plans = search.plans();
  const auto& sort = plans.query.sort.parts();
  if (std::ranges::mismatch(sort, plans.order.fields.parts()).in1 != sort.end()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search.Document());
  const auto sort_key = [&]() -> absl::StatusOr<std::string> {
    return document::SortKeyOf(plans.query.filter, plans.order.fields, document);
  };
  TERRANE_ASSIGN_OR_RETURN(*page->mutable_sort_key(), document::Metered(sort_key));
  if (!plans.order.descending_keys) return absl::OkStatus();
  for (const char byte : page->first().shard_key() + page->first().id())
    page->mutable_sort_key()->push_back(static_cast<char>(~byte));
  return absl::OkStatus();
}

// False: no index helps with the order, or one page was not enough.
absl::StatusOr<bool> FindFirstByIndex(const Core& core, const CallState& call, SearchRequest request,
                                      v1::ShardFindFirstResponse* page) {
  request.query.limit = 1;
  if (!request.options->of_driver()) request.query.order = search::TotalOrder{request.query.sort};
  TERRANE_ASSIGN_OR_RETURN(const auto sorted, ShardSearch::Open(core, call, std::move(request)));
  const auto sorts_all = [](const search::Plan& plan) { return plan.sorts && plan.sorted_parts == 0; };
  if (std::ranges::all_of(sorted->plans().candidates, sorts_all)) return false;
  TERRANE_ASSIGN_OR_RETURN(const bool found, OfferNextMatch(*sorted, sorted->plans().query.sort, page));
  if (found) TERRANE_RETURN_IF_ERROR(AddTiesToSortKey(*sorted, page));
  sorted->ReportWork(page->mutable_work());
  return found || sorted->done();
}

// The order in which a find would give the matches, if an index can give it. Without parts: the key order.
absl::StatusOr<document::SortOrder> PreferredOrder(const Core& core, const SearchRequest& request) {
  const SearchedRange& first = request.ranges[0];
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core, *first.view, first.copy, request.index_changes));
  if (indexes == nullptr) return document::SortOrder();
  search::Schema schema;
  TERRANE_RETURN_IF_ERROR(SetUsableIndexes(indexes.get(), request.hint, *request.options,
                                           document::CollationOf(request.query.filter), &schema));
  if (schema.forced) return OrderOfHint(schema);
  std::vector<std::shared_ptr<const document::IndexKey>> keys;
  keys.reserve(schema.indexes.size());
  for (search::Index& index : schema.indexes) keys.push_back(std::move(index.key));
  const absl::StatusOr<document::ShardKeyPattern> pattern = PatternOf(core, first.copy);
  return pattern.ok() ? document::OrderOfBestIndex(request.query.filter, *pattern, keys) : document::SortOrder();
}

// Whether the keys of the request's matches are not in the order of their ids, although applications expect that.
bool LacksNaturalOrder(const Core& core, const SearchRequest& request) {
  const absl::StatusOr<document::ShardKeyPattern> pattern = PatternOf(core, request.ranges[0].copy);
  return pattern.ok() && pattern->is_spread();
}

// The search for the first match of a request without a sort. Null: no index gives an order.
absl::StatusOr<std::unique_ptr<ShardSearch>> OpenInOrderOfRead(const Core& core, const CallState& call,
                                                               const SearchRequest& unsorted,
                                                               document::SortOrder order) {
  if (order.parts().empty()) {
    TERRANE_ASSIGN_OR_RETURN(order, PreferredOrder(core, unsorted));
  }
  if (order.parts().empty()) return nullptr;
  SearchRequest request = unsorted;
  request.query.sort = order;
  request.query.order = search::TotalOrder{order};
  const bool is_natural = order.parts() == document::OrderOfIds().parts() && LacksNaturalOrder(core, unsorted);
  request.query.prefers_order = !is_natural;
  request.query.limit = 1;
  request.after.reset();
  TERRANE_ASSIGN_OR_RETURN(auto sorted, ShardSearch::Open(core, call, std::move(request)));
  if (!is_natural && !sorted->has_order_of_index() && !sorted->plans().schema.forced) return nullptr;
  return sorted;
}

// Like FindFirstByIndex, for a request without a sort.
absl::StatusOr<bool> FindFirstInOrderOfRead(const Core& core, const CallState& call, const SearchRequest& unsorted,
                                            const document::SortOrder& preferred, v1::ShardFindFirstResponse* page) {
  TERRANE_ASSIGN_OR_RETURN(const auto sorted, OpenInOrderOfRead(core, call, unsorted, preferred));
  if (sorted == nullptr) return false;
  const document::SortOrder& order = sorted->plans().query.sort;
  TERRANE_ASSIGN_OR_RETURN(const bool found, OfferNextMatch(*sorted, order, page));
  if (found) page->set_order(order.ToBson());
  sorted->ReportWork(page->mutable_work());
  return found || sorted->done();
}

}  // namespace

absl::Status FindFirstMatch(const Core& core, const CallState& call, SearchRequest request,
                            const document::SortOrder& preferred, v1::ShardFindFirstResponse* page) {
  const SearchedRanges ranges = request.ranges;
  bool by_key = request.query.sort.parts().empty();
  bool is_known = false;
  if (by_key && request.options->in_index_order() && !request.after) {
    TERRANE_ASSIGN_OR_RETURN(is_known, FindFirstInOrderOfRead(core, call, request, preferred, page));
  }
  const bool by_ids = by_key && !is_known && LacksNaturalOrder(core, request);
  if (by_ids) request.query.sort = document::OrderOfIds();
  by_key = by_key && !by_ids;
  if (!by_key && !request.after) {
    TERRANE_ASSIGN_OR_RETURN(is_known, FindFirstByIndex(core, call, request, page));
  }
  if (by_ids) page->set_order(request.query.sort.ToBson());
  if (is_known) {
    ReportAllDone(ranges, page);
    return absl::OkStatus();
  }
  const document::SortOrder sort = std::exchange(request.query.sort, {});
  request.query.limit = by_key ? 1 : 0;
  TERRANE_ASSIGN_OR_RETURN(const auto matches, ShardSearch::Open(core, call, std::move(request)));
  bool found = false;
  do {
    TERRANE_ASSIGN_OR_RETURN(found, OfferNextMatch(*matches, sort, page));
  } while (found && !by_key);
  matches->ReportWork(page->mutable_work());
  if (!by_key) {
    page->mutable_work()->set_sorts(true);
    page->mutable_work()->set_matches(std::min<int64_t>(page->work().matches(), 1));
  }
  found ? ReportAllDone(ranges, page) : matches->ReportProgress(page);
  return absl::OkStatus();
}

absl::Status ListMatches(const Core& core, const CallState& call, SearchRequest request,
                         const document::SortOrder& preferred, int64_t most, v1::ShardFindFirstResponse* page) {
  constexpr size_t kBytesOfList = 2 << 20;
  TERRANE_ASSIGN_OR_RETURN(const auto sorted, OpenInOrderOfRead(core, call, request, preferred));
  if (sorted == nullptr) {
    ReportAllDone(request.ranges, page);
    return absl::OkStatus();
  }
  const document::SortOrder& order = sorted->plans().query.sort;
  page->set_order(order.ToBson());
  request.query.limit = most;
  TERRANE_ASSIGN_OR_RETURN(const auto matches, ShardSearch::Open(core, call, std::move(request)));
  for (size_t bytes = 0;;) {
    TERRANE_ASSIGN_OR_RETURN(const bool found, matches->Next());
    if (!found) break;
    TERRANE_ASSIGN_OR_RETURN(const std::string_view document, matches->Document());
    if (document.empty()) continue;
    const auto sort_key = [&]() -> absl::StatusOr<std::string> {
      return document::SortKeyOf(matches->plans().query.filter, order, document);
    };
    v1::ListedMatch& listed = *page->add_listed();
    TERRANE_ASSIGN_OR_RETURN(*listed.mutable_sort_key(), document::Metered(sort_key));
    listed.mutable_shard_key()->assign(matches->stored_key());
    listed.mutable_id()->assign(matches->match().place.id);
    bytes += listed.ByteSizeLong();
    if (page->listed_size() >= most || bytes >= kBytesOfList) matches->EndPage();
  }
  matches->ReportWork(page->mutable_work());
  matches->ReportProgress(page);
  return absl::OkStatus();
}

void ReportAllDone(const SearchedRanges& ranges, v1::ShardFindFirstResponse* page) {
  for (const SearchedRange& range : ranges) page->add_ranges()->set_done(range.view != nullptr);
  page->set_done(true);
}

}  // namespace terrane::shard
