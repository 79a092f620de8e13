// Reads a page of documents in an order.
#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "common/status.h"
#include "document/expression/expression.h"
#include "document/projection.h"
#include "ownership/convert.h"
#include "rpc/status.h"
#include "shard/read/candidates.h"
#include "shard/read/page_time.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"
#include "shard/read/sorted_search.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr int64_t kUsualPageBytes = 1 << 20;
constexpr int64_t kGreatestPageBytes = 32 << 20;
// A page ends after reading this much, even if it has found little, so that each call ends in time.
constexpr int64_t kMostSortedBytes = 64 << 20;
constexpr int64_t kMostSortedPlaces = 100'000;

absl::Status BadFilter(const absl::Status& status) {
  return status.ok() ? status : rpc::WithReason(status, v1::ErrorDetail::BAD_FILTER);
}

void SetPlace(const SortedPlaceView& place, v1::SortedPlace* message) {
  message->set_fields(std::string(place.fields));
  message->mutable_key()->set_shard_key(std::string(place.shard_key));
  message->mutable_key()->set_id(std::string(place.id));
}

}  // namespace

void ReadPath::Sorted(const CallState& call, const v1::ShardSortedRequest* request, v1::ShardSortedResponse* response,
                      DoneCallback done) {
  if (request->limit() < 0 || request->page_bytes() < 0) {
    return done(InvalidArgument("limit and page_bytes must not be negative"));
  }
  Begin(call, &request->route(), FromProto(request->route().range()), request->read(),
        [this, call, request, response, done = std::move(done)](absl::StatusOr<View> view) {
          done(view.ok() ? SortedPage(call, *view, *request, response) : view.status());
        });
}

absl::Status ReadPath::SortedPage(const CallState& call, const View& view, const v1::ShardSortedRequest& request,
                                  v1::ShardSortedResponse* response) {
  const CopyId copy(request.route().copy_id());
  std::vector<KeyRange> ranges = {FromProto(request.route().range())};
  for (const v1::Route& other : request.others()) {
    ranges.push_back(FromProto(other.range()));
    // Like for the first chunk, this comes after the view was taken. Only a request for this chunk alone can wait for a
    // switch, or tell the proxy the new owner.
    if (other.copy_id() != request.route().copy_id() ||
        !CheckRange(*core_, other, ranges.back(), call.statement != nullptr).ok()) {
      response->set_not_together(true);
      return absl::OkStatus();
    }
  }
  std::ranges::sort(ranges, {}, &KeyRange::min);

  TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, ParseFilter(request.filter(), request.now_ms()));
  TERRANE_ASSIGN_OR_RETURN(const document::Projection projection,
                           ParseProjection(request.projection(), request.now_ms()));
  // $rand gives other numbers in each page, but the same ones when a page is repeated.
  const std::hash<std::string_view> hash;
  document::Evaluation evaluation(request.now_ms(), hash(request.after().key().id()) ^ hash(request.after().fields()) ^
                                                        static_cast<uint64_t>(request.now_ms()));
  const auto sort = document::SortOrder::Parse(request.sort());
  if (!sort.ok()) return BadFilter(sort.status());
  std::optional<TotalOrder> order;
  if (request.has_order()) {
    const auto fields = document::SortOrder::Parse(request.order().fields());
    if (!fields.ok()) return BadFilter(fields.status());
    order = TotalOrder{*fields, request.order().descending_keys()};
  }
  std::optional<SortedPlaceView> after;
  if (request.has_after()) {
    const v1::SortedPlace& place = request.after();
    after = SortedPlaceView{place.fields(), place.key().shard_key(), place.key().id()};
  }

  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(*core_, copy));
  TERRANE_ASSIGN_OR_RETURN(auto indexes, IndexesIn(*core_, *view, copy));
  TERRANE_ASSIGN_OR_RETURN(indexes, WithHint(std::move(indexes), request.hint()));
  const SortedSearch search{*view, copy, ranges, pattern, filter, indexes.get(), *sort};
  TERRANE_ASSIGN_OR_RETURN(const OpenedSearch opened, OpenSorted(search, order, after));
  if (opened.source == nullptr) {
    response->set_no_order(true);
    return absl::OkStatus();
  }
  response->mutable_order()->set_fields(opened.order.fields.ToBson());
  response->mutable_order()->set_descending_keys(opened.order.descending_keys);

  const int64_t page_bytes =
      request.page_bytes() == 0 ? kUsualPageBytes : std::min(request.page_bytes(), kGreatestPageBytes);
  SortedSource& source = *opened.source;
  int64_t bytes = 0;
  int64_t read = 0;
  PageTime time(call, core_->clock);
  for (; source.Valid(); source.Next()) {
    TERRANE_RETURN_IF_ERROR(time.Visit(call));
    TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> document, source.Document());
    if (document) {
      read += static_cast<int64_t>(document->size());
      if (filter.Matches(*document)) {
        v1::SortedDocument* const added = response->add_documents();
        SetPlace(source.place(), added->mutable_place());
        TERRANE_ASSIGN_OR_RETURN(*added->mutable_document(), Project(projection, *document, filter, &evaluation));
        bytes += static_cast<int64_t>(added->ByteSizeLong());
      }
    }
    if ((request.limit() > 0 && response->documents_size() >= request.limit()) || bytes >= page_bytes ||
        read >= kMostSortedBytes || time.visited() >= kMostSortedPlaces || time.over()) {
      SetPlace(source.place(), response->mutable_reached());
      source.Next();
      if (source.Valid() || !source.status().ok()) return source.status();
      break;
    }
  }
  TERRANE_RETURN_IF_ERROR(source.status());
  response->clear_reached();
  response->set_done(true);
  return absl::OkStatus();
}

}  // namespace terrane::shard
