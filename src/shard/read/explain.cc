// Searches a range and says how.
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "document/sort_order.h"
#include "rpc/status.h"
#include "shard/read/candidates.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"
#include "shard/read/sorted_search.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {
constexpr int64_t kMostExplainedBytes = 64
                                        << 20;  // a page ends after reading this much, so that each call ends in time
}  // namespace

void ReadPath::Explain(const CallState& call, const v1::ShardExplainRequest* request,
                       v1::ShardExplainResponse* response, DoneCallback done) {
  auto range = RequestedRange(request->route(), request->has_range() ? &request->range() : nullptr, request->resume());
  if (!range.ok()) return done(range.status());
  Begin(call, &request->route(), *range, request->read(),
        [this, call, request, response, range = *range, done = std::move(done)](absl::StatusOr<View> view) {
          done(view.ok() ? ExplainPage(call, *view, range, *request, response) : view.status());
        });
}

absl::Status ReadPath::ExplainPage(const CallState& call, const View& view, const KeyRange& range,
                                   const v1::ShardExplainRequest& request, v1::ShardExplainResponse* response) {
  TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, ParseFilter(request.filter(), request.now_ms()));
  v1::SearchPlan& plan = *response->mutable_plan();
  TERRANE_ASSIGN_OR_RETURN(auto cursor, CandidatesAfter(*core_, *view, CopyId(request.route().copy_id()), range, filter,
                                                        request.resume(), request.hint(), &plan));
  if (!request.sort().empty()) {
    TERRANE_ASSIGN_OR_RETURN(*plan.mutable_order(), ExplainOrder(*view, range, filter, request));
  }
  int64_t read = 0;
  for (; cursor->Valid(); cursor->Next()) {
    plan.set_documents(plan.documents() + 1);
    if (plan.documents() % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call.Check(*core_->clock));
    if (filter.Matches(cursor->document())) plan.set_matches(plan.matches() + 1);
    read += static_cast<int64_t>(cursor->document().size());
    if (read < kMostExplainedBytes) continue;
    response->set_resume(EncodeResume(cursor->shard_key(), cursor->id()));
    return cursor->status();
  }
  response->set_done(true);
  return cursor->status();
}

absl::StatusOr<std::string> ReadPath::ExplainOrder(const storage::ReadView& view, const KeyRange& range,
                                                   const document::Filter& filter,
                                                   const v1::ShardExplainRequest& request) const {
  const CopyId copy(request.route().copy_id());
  const auto sort = document::SortOrder::Parse(request.sort());
  if (!sort.ok()) return rpc::WithReason(sort.status(), v1::ErrorDetail::BAD_FILTER);
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(*core_, copy));
  TERRANE_ASSIGN_OR_RETURN(auto indexes, IndexesIn(*core_, view, copy));
  TERRANE_ASSIGN_OR_RETURN(indexes, WithHint(std::move(indexes), request.hint()));
  const std::vector<KeyRange> ranges = {range};
  TERRANE_ASSIGN_OR_RETURN(const OpenedSearch opened,
                           OpenSorted({view, copy, ranges, pattern, filter, indexes.get(), *sort}, {}, {}));
  return opened.why;
}

}  // namespace terrane::shard
