// Tells a write without the shard key where it has something to change.
#include <algorithm>
#include <set>
#include <utility>

#include "cluster/routing/range_proto.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "migration/ownership/session_marks.h"
#include "shard/attempt_gate.h"
#include "shard/read/first_match.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"
#include "shard/retry_records.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Sets `first` and `changed` if an earlier attempt has changed a document in the copies of these ranges.
absl::Status FindChangedBefore(const SearchedRanges& ranges, const v1::ShardFindFirstRequest& request,
                               v1::ShardFindFirstResponse* response) {
  const v1::RetryId& retry = request.retry();
  std::set<CopyId> seen;
  for (const SearchedRange& range : ranges) {
    if (range.view == nullptr || !seen.insert(range.copy).second) continue;
    TERRANE_RETURN_IF_ERROR(CheckNotEnded(*range.view, retry.session(), retry.statement()));
    for (int later = 0; later <= request.later_statements(); ++later) {
      TERRANE_ASSIGN_OR_RETURN(const auto records,
                               range.view->FindRetry({&range.copy, 1}, retry.session(), retry.statement() + later));
      const auto found = std::ranges::find_if_not(records, IsBareOutcome, &storage::FoundRetry::record);
      if (found == records.end()) continue;
      response->mutable_first()->set_shard_key(found->shard_key);
      response->mutable_first()->set_id(found->id);
      response->set_changed(true);
      ReportAllDone(ranges, response);
      return absl::OkStatus();
    }
  }
  return absl::OkStatus();
}

absl::Status FindFirstInPage(const Core& core, const CallState& call, SearchRequest wanted,
                             const v1::ShardFindFirstRequest& request, v1::ShardFindFirstResponse* response) {
  TERRANE_ASSIGN_OR_RETURN(wanted.query.filter, ParseFilter(request.filter(), request.now_ms()));
  if (request.has_retry()) TERRANE_RETURN_IF_ERROR(FindChangedBefore(wanted.ranges, request, response));
  if (response->changed()) return absl::OkStatus();
  if (request.sort() != document::Builder().Finish()) {
    TERRANE_ASSIGN_OR_RETURN(wanted.query.sort, ParseSort(request.sort()));
  }
  document::SortOrder preferred;
  if (!request.order().empty()) {
    TERRANE_ASSIGN_OR_RETURN(preferred, ParseSort(request.order()));
  }
  if (request.most_listed() > 0 && wanted.query.sort.parts().empty())
    return ListMatches(core, call, std::move(wanted), preferred, request.most_listed(), response);
  return FindFirstMatch(core, call, std::move(wanted), preferred, response);
}

}  // namespace

void ReadPath::FindFirst(const CallState& call, const v1::ShardFindFirstRequest* request,
                         v1::ShardFindFirstResponse* response, DoneCallback done) {
  absl::StatusOr<Term> term = Term();
  if (request->attempt() != 0) term = NoteSearchOfAttempt(*core_, *request, response->mutable_attempt());
  if (!term.ok()) return done(term.status());
  BeginSearch(call, request, response, std::move(done), [=, this, term = *term](SearchRequest wanted) {
    if (request->attempt() != 0 && core_->proposer->ServingTerm().value_or(Term()) != term)
      response->mutable_attempt()->clear_alone_us();
    return FindFirstInPage(*core_, call, std::move(wanted), *request, response);
  });
}

}  // namespace terrane::shard
