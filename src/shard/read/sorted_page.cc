// Reads a page of documents in an order. Each document has a place of its own, and a page begins after a place. So pages of
// several shards can be merged, and any later owner of a chunk can continue.
#include <algorithm>
#include <functional>

#include "common/base/status.h"
#include "document/builder.h"
#include "shard/read/copy_schema.h"
#include "shard/read/page_documents.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Without an index, the answer must be whole. It may be so many times as large as a page.
constexpr int64_t kPagesOfWholeSort = 16;
constexpr int64_t kBytesBesidePlace = 12;  // in a message

void SetPlace(const search::PlaceView& place, v1::SortedPlace* message) {
  message->mutable_fields()->assign(place.fields);
  message->mutable_key()->mutable_shard_key()->assign(place.shard_key);
  message->mutable_key()->mutable_id()->assign(place.id);
}

void AddPlace(const search::PlaceView& place, v1::ShardSortedResponse* response) {
  for (const std::string_view part : {place.fields, place.shard_key, place.id})
    response->add_place_ends(static_cast<uint32_t>(response->mutable_places()->append(part).size()));
}

void UnpackWithPlaces(v1::ShardSortedResponse* response) {
  const PackedStrings documents = TakePacked(response->mutable_packed());
  const PackedStrings places = PackedStrings::WithEnds(std::exchange(*response->mutable_places(), ""),
                                                       {response->place_ends().begin(), response->place_ends().end()})
                                   .value_or(PackedStrings());
  response->clear_place_ends();
  for (size_t i = 0; i < documents.size(); ++i) {
    v1::SortedDocument& added = *response->add_documents();
    SetPlace({places[3 * i], places[3 * i + 1], places[3 * i + 2]}, added.mutable_place());
    added.mutable_document()->assign(documents[i]);
  }
}

// A driver that names an index and no sort expects the order of that index. With arrays, it is no order of documents.
absl::StatusOr<document::SortOrder> HintedOrder(const Core& core, const SearchRequest& wanted) {
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core, *wanted.ranges[0].view, wanted.ranges[0].copy));
  search::Schema schema;
  TERRANE_RETURN_IF_ERROR(
      SetUsableIndexes(indexes.get(), wanted.hint, *wanted.options, document::Collation(), &schema));
  return OrderOfHint(schema);
}

absl::Status ReadSortedQuery(const Core& core, const v1::ShardSortedRequest& request, SearchRequest* wanted) {
  search::Query& query = wanted->query;
  wanted->hint = request.hint();
  TERRANE_ASSIGN_OR_RETURN(query.filter, ParseFilter(request.filter(), request.now_ms()));
  if (request.has_order()) {
    TERRANE_ASSIGN_OR_RETURN(query.sort, ParseSort(request.order().fields()));
    query.order = {query.sort, request.order().descending_keys()};
  } else {
    TERRANE_ASSIGN_OR_RETURN(query.sort,
                             request.sort().empty() ? HintedOrder(core, *wanted) : ParseSort(request.sort()));
  }
  const v1::SortedPlace& after = request.after();
  if (request.has_after()) wanted->after = {after.fields(), after.key().shard_key(), after.key().id()};
  if (!query.sort.parts().empty() && query.sort.parts()[0].path == request.search().distinct())
    query.needs = search::Query::Needs::kFirstOfValues;
  query.limit = request.limit();
  query.prefers_order = request.prefers_order();
  query.page_bytes = PageBytes(request.page_bytes());
  return absl::OkStatus();
}

// Returns whether the page has reached the limit.
absl::StatusOr<bool> FillSortedPage(const v1::ShardSortedRequest& request, const document::Projection& projection,
                                    ShardSearch* search, v1::ShardSortedResponse* response) {
  // $rand gives other numbers in each page, but the same ones when a page is repeated.
  const std::hash<std::string_view> hash;
  document::Evaluation evaluation(
      request.now_ms(),
      hash(request.after().key().id()) ^ hash(request.after().fields()) ^ static_cast<uint64_t>(request.now_ms()),
      search->plans().collation);
  const int64_t page_bytes = PageBytes(request.page_bytes());
  bool has_enough = false;
  std::string projected;
  const std::string nothing = document::Builder().Finish();
  for (int64_t documents = 0;;) {
    TERRANE_ASSIGN_OR_RETURN(const bool found, search->Next());
    if (!found) return has_enough;
    if (response->skipped() < request.skip()) {
      response->set_skipped(response->skipped() + 1);
      continue;
    }
    const bool has_sorted = !search->has_order() || (search->chosen() != nullptr && search->chosen()->sorts);
    // A sort would run again for the documents.
    if (documents == 0) response->set_only_places(request.only_places() > 0 && !has_sorted);
    std::string_view added = nothing;
    if (!response->only_places()) {
      TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search->Document());
      if (document.empty()) continue;
      TERRANE_ASSIGN_OR_RETURN(added,
                               Project(projection, document, search->plans().query.filter, &evaluation, &projected));
    }
    AddToPage(added, page_bytes, response->mutable_packed());
    AddPlace(search->match().place, response);
    ++documents;
    has_enough = response->skipped() + documents == request.limit() ||
                 (!has_sorted && documents == (response->only_places() ? request.only_places() : request.share()));
    const int64_t bytes =
        std::ssize(response->packed()) + std::ssize(response->places()) + kBytesBesidePlace * documents;
    if (has_enough || bytes >= (has_sorted ? PageBytes(kPagesOfWholeSort * page_bytes) : page_bytes)) search->EndPage();
  }
}

absl::Status SortedPage(const Core& core, const CallState& call, const v1::ShardSortedRequest& request,
                        SearchRequest wanted, v1::ShardSortedResponse* response) {
  TERRANE_RETURN_IF_ERROR(ReadSortedQuery(core, request, &wanted));
  response->set_no_order(wanted.query.sort.parts().empty());
  if (response->no_order()) return absl::OkStatus();
  const auto collation = document::Collation::OfFilter(request.filter());
  TERRANE_ASSIGN_OR_RETURN(const document::Projection projection,
                           ParseProjection(request.projection(), request.now_ms(), collation));
  wanted.query.fields = PathsOfProjection(request.projection(), request.search());
  TERRANE_ASSIGN_OR_RETURN(const auto search, ShardSearch::Open(core, call, std::move(wanted)));
  response->set_no_order(request.prefers_order() && !request.has_after() && !search->has_order_of_index());
  if (response->no_order()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const bool has_enough, FillSortedPage(request, projection, search.get(), response));
  // Sorting again for each page would give a document twice if it changes. Only a client's token leaves no other way.
  const std::optional<search::Place>& reached = search->reached();
  if (search->done()) {
    response->set_done(true);
  } else if (reached && (has_enough || search->has_order() || request.has_after())) {
    SetPlace(reached->view(), response->mutable_reached());
  } else {
    response->Clear();
    response->set_no_order(true);
  }
  response->mutable_order()->set_fields(search->plans().order.fields.ToBson());
  response->mutable_order()->set_descending_keys(search->plans().order.descending_keys);
  search->ReportWork(response->mutable_work());
  if (response->no_order()) {  // the caller reads the matches again, and sorts them
    response->mutable_work()->clear_matches();
    response->mutable_work()->set_sorts(true);
  }
  if (request.search().explain()) search->Explain(response->mutable_plans());
  if (!request.packs()) UnpackWithPlaces(response);
  return absl::OkStatus();
}

}  // namespace

void ReadPath::Sorted(const CallState& call, const v1::ShardSortedRequest* request, v1::ShardSortedResponse* response,
                      DoneCallback done) {
  if (request->limit() < 0 || request->page_bytes() < 0)
    return done(InvalidArgument("limit and page_bytes must not be negative"));
  BeginSearch(call, request, response, std::move(done), [=, this](SearchRequest wanted) {
    // Only a request for such a chunk alone can wait for a switch, or tell the proxy the new owner.
    for (int i = 0; i < request->others_size(); ++i) {
      if (wanted.ranges[i + 1].view == nullptr) response->add_refused(i);
    }
    response->set_not_together(!response->refused().empty());
    return response->not_together() ? absl::OkStatus()
                                    : SortedPage(*core_, call, *request, std::move(wanted), response);
  });
}

}  // namespace terrane::shard
