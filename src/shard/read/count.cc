#include "shard/read/count.h"

#include <set>

#include "common/base/status.h"
#include "document/filter/filter_node.h"
#include "shard/read/copy_schema.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// The running digests have the number of documents of whole chunks.
absl::StatusOr<std::optional<int64_t>> CountOfChunks(const SearchedRanges& ranges) {
  int64_t count = 0;
  std::set<CopyId> counted;
  for (const SearchedRange& range : ranges) {
    if (range.view == nullptr || !counted.insert(range.copy).second) continue;
    TERRANE_ASSIGN_OR_RETURN(const ChunksSize sum,
                             SizeOfChunks(*range.view, range.copy, KeysOfCopy(ranges, range.copy)));
    if (!sum.exact) return std::nullopt;
    count += sum.size.documents;
  }
  return count;
}

}  // namespace

absl::StatusOr<int64_t> CountPage(const Core& core, const CallState& call, SearchRequest wanted,
                                  RangesProgress* progress, v1::ShardPlans* plans, v1::SearchWork* work) {
  if (wanted.query.filter.root().children.empty() && wanted.ReadsWholeRanges(call)) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<int64_t> count, CountOfChunks(wanted.ranges));
    if (count) {
      for (const SearchedRange& range : wanted.ranges) progress->Add()->set_done(range.view != nullptr);
      if (plans != nullptr) plans->add_chosen()->set_name("RECORD_STORE_FAST_COUNT");
      return *count - wanted.added_later;
    }
  }
  wanted.query.needs = search::Query::Needs::kCount;
  wanted.by_copy = true;
  TERRANE_ASSIGN_OR_RETURN(const auto search, ShardSearch::Open(core, call, std::move(wanted)));
  int64_t count = 0;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const bool found, search->Next());
    if (!found) break;
    count += search->match().count;
  }
  search->ReportRanges(progress);
  search->ReportWork(work);
  if (plans != nullptr) search->Explain(plans);
  return count;
}

void ReadPath::Count(const CallState& call, const v1::ShardCountRequest* request, v1::ShardCountResponse* response,
                     DoneCallback done) {
  BeginSearch(call, request, response, std::move(done), [=, this](SearchRequest wanted) -> absl::Status {
    if (request->route().unchanged_since() != 0) {
      for (const SearchedRange& range : wanted.ranges) response->add_ranges()->set_done(range.view != nullptr);
      response->set_count(wanted.has_changed ? 1 : 0);
      ReportFirstRange(response);
      return absl::OkStatus();
    }
    TERRANE_ASSIGN_OR_RETURN(wanted.query.filter, ParseFilter(request->filter(), request->now_ms()));
    TERRANE_ASSIGN_OR_RETURN(const int64_t count, CountPage(*core_, call, std::move(wanted), response->mutable_ranges(),
                                                            nullptr, response->mutable_work()));
    response->set_count(count);
    ReportFirstRange(response);
    return absl::OkStatus();
  });
}

}  // namespace terrane::shard
