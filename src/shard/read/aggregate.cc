// Runs the part of a pipeline that belongs to the shards.
#include "common/status.h"
#include "query/pipeline.h"
#include "query/run.h"
#include "rpc/status.h"
#include "shard/read/candidates.h"
#include "shard/read/page_time.h"
#include "shard/read/read_path.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A page ends after reading this much, so that each call ends in time.
constexpr int64_t kMostScannedBytes = 64 << 20;
// A page ends when its results reach this size. What the stages hold when it ends comes in addition, so their memory is
// limited too: the answer must fit into a message.
constexpr int64_t kResultBytes = 1 << 20;
constexpr int64_t kMostHeldBytes = 16 << 20;

}  // namespace

void ReadPath::Aggregate(const CallState& call, const v1::ShardAggregateRequest* request,
                         v1::ShardAggregateResponse* response, DoneCallback done) {
  auto range = RequestedRange(request->route(), request->has_range() ? &request->range() : nullptr, request->resume());
  if (!range.ok()) return done(range.status());
  Begin(call, &request->route(), *range, request->read(),
        [this, call, request, response, range = *range, done = std::move(done)](absl::StatusOr<View> view) {
          done(view.ok() ? AggregatePage(call, *view, range, *request, response) : view.status());
        });
}

absl::Status ReadPath::AggregatePage(const CallState& call, const View& view, const KeyRange& range,
                                     const v1::ShardAggregateRequest& request, v1::ShardAggregateResponse* response) {
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline, query::Pipeline::FromBson(request.pipeline()));
  TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, document::Filter::Parse(pipeline.filter()));
  TERRANE_ASSIGN_OR_RETURN(
      auto cursor, CandidatesAfter(*core_, *view, CopyId(request.route().copy_id()), range, filter, request.resume()));
  int64_t result_bytes = 0;
  // Each statement, range and page gets other random numbers.
  const uint64_t seed = std::hash<std::string>()(StrCat(pipeline.now_ms(), core_->clock->Now().count(), range.min));
  const auto check = [&] {
    return result_bytes > query::kMostResultsAtOnce ? query::TooManyResults() : call.Check(*core_->clock);
  };
  query::Run run(pipeline, {.seed = seed, .check = check}, [&](std::string_view document) {
    result_bytes += static_cast<int64_t>(document.size());
    if (result_bytes <= query::kMostResultsAtOnce) response->add_documents(std::string(document));
  });
  int64_t scanned = 0;
  PageTime time(call, core_->clock);
  response->set_done(true);
  for (; cursor->Valid() && run.wants_more(); cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(time.Visit(call));
    TERRANE_RETURN_IF_ERROR(run.Add(cursor->document()));
    scanned += static_cast<int64_t>(cursor->document().size());
    if (scanned < kMostScannedBytes && result_bytes < kResultBytes && run.memory_bytes() < kMostHeldBytes &&
        !time.over())
      continue;
    response->set_resume(EncodeResume(cursor->shard_key(), cursor->id()));
    cursor->Next();
    response->set_done(!cursor->Valid() && cursor->status().ok());
    break;
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  TERRANE_RETURN_IF_ERROR(run.Finish());
  return check();
}

}  // namespace terrane::shard
