// Finds the document that a find-and-modify with a sort order changes.
#include <string>
#include <utility>

#include "common/status.h"
#include "document/collation.h"
#include "document/filter.h"
#include "document/sort_order.h"
#include "shard/read/candidates.h"
#include "shard/read/first_in_order.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A page ends after reading this much, so that each call ends in time.
constexpr size_t kSearchedBytes = 64 << 20;

}  // namespace

void ReadPath::FindFirst(const CallState& call, const v1::ShardFindFirstRequest* request,
                         v1::ShardFindFirstResponse* response, DoneCallback done) {
  auto range = RequestedRange(request->route(), request->has_range() ? &request->range() : nullptr, request->resume());
  if (!range.ok()) return done(range.status());
  Begin(call, &request->route(), *range, v1::ReadOptions::default_instance(),
        [this, call, request, response, range = *range, done = std::move(done)](absl::StatusOr<View> view) {
          done(view.ok() ? FindFirstInPage(call, *view, range, *request, response) : view.status());
        });
}

absl::Status ReadPath::FindFirstInPage(const CallState& call, const View& view, const KeyRange& range,
                                       const v1::ShardFindFirstRequest& request, v1::ShardFindFirstResponse* response) {
  const CopyId copy(request.route().copy_id());
  if (request.has_retry()) {
    TERRANE_ASSIGN_OR_RETURN(const auto records,
                             view->FindRetry({&copy, 1}, request.retry().session(), request.retry().statement()));
    if (!records.empty()) {
      response->mutable_first()->set_shard_key(records.front().shard_key);
      response->mutable_first()->set_id(records.front().id);
      response->set_changed(true);
      response->set_done(true);
      return absl::OkStatus();
    }
  }
  TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, ParseFilter(request.filter(), request.now_ms()));
  TERRANE_ASSIGN_OR_RETURN(const document::SortOrder order, document::SortOrder::Parse(request.sort()));
  const document::Collation collation = document::Collation::OfFilter(request.filter());
  TERRANE_ASSIGN_OR_RETURN(auto cursor, request.resume().empty() && collation.is_simple()
                                            ? CandidatesForFirst(*core_, call, *view, copy, range, filter, order)
                                            : CandidatesAfter(*core_, *view, copy, range, filter, request.resume()));
  size_t searched = 0;
  int visited = 0;
  for (; cursor->Valid(); cursor->Next()) {
    if (++visited % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call.Check(*core_->clock));
    if (request.filter().empty() || filter.Matches(cursor->document())) {
      std::string place = collation.KeyOf(order, cursor->document());
      if (!response->has_first() || place < response->sort_key()) {
        response->mutable_first()->set_shard_key(std::string(cursor->shard_key()));
        response->mutable_first()->set_id(std::string(cursor->id()));
        response->set_sort_key(std::move(place));
      }
    }
    searched += cursor->document().size();
    if (searched >= kSearchedBytes) {
      response->set_resume(EncodeResume(cursor->shard_key(), cursor->id()));
      return cursor->status();
    }
  }
  response->set_done(true);
  return cursor->status();
}

}  // namespace terrane::shard
