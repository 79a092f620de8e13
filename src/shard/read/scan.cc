// Reads a page of documents in key order.
#include <algorithm>
#include <functional>

#include "common/base/crc32c.h"
#include "common/base/status.h"
#include "shard/read/page_documents.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// $rand gives other numbers in each page of a search, but the same ones when a page is repeated.
uint64_t SeedOf(const v1::ShardScanRequest& request) {
  const std::hash<std::string_view> hash;
  return hash(request.range().min()) ^ hash(request.resume()) ^ static_cast<uint64_t>(request.now_ms());
}

absl::Status ScanPage(const Core& core, const CallState& call, const v1::ShardScanRequest& request,
                      SearchRequest wanted, v1::ShardScanResponse* response) {
  TERRANE_ASSIGN_OR_RETURN(wanted.query.filter, ParseFilter(request.filter(), request.now_ms()));
  const auto collation = document::Collation::OfFilter(request.filter());
  TERRANE_ASSIGN_OR_RETURN(const document::Projection projection,
                           ParseProjection(request.projection(), request.now_ms(), collation));
  document::Evaluation evaluation(request.now_ms(), SeedOf(request), collation);
  int64_t room = PageBytes(request.page_bytes());
  wanted.query.page_bytes = PageBytes(std::max(room, request.most_page_bytes()));
  if (request.limit() > 0 && request.limit() <= INT64_MAX - request.skip())
    wanted.query.limit = request.skip() + request.limit();
  wanted.hint = request.hint();
  wanted.query.fields = PathsOfProjection(request.projection(), *wanted.options);
  for (size_t i = 0; i < wanted.ranges.size(); ++i) {
    response->add_ranges();
    // The documents to skip may be those of a range that is missing.
    if (request.skip() > 0 && i > 0 && wanted.ranges[i - 1].view == nullptr) wanted.ranges[i].view = nullptr;
  }
  TERRANE_ASSIGN_OR_RETURN(const auto search, ShardSearch::Open(core, call, std::move(wanted)));
  const search::Plans& plans = search->plans();
  if (plans.candidates.size() > 1 || plans.candidates[0].streams.empty()) room = plans.query.page_bytes;
  std::string projected;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const bool found, search->Next());
    if (!found) break;
    if (response->skipped() < request.skip()) {
      response->set_skipped(response->skipped() + 1);
      continue;
    }
    TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search->Document());
    if (document.empty()) continue;
    TERRANE_ASSIGN_OR_RETURN(const std::string_view added,
                             Project(projection, document, plans.query.filter, &evaluation, &projected));
    AddToPage(added, room, response->mutable_packed());
    const search::PlaceView& place = search->match().place;
    routing::AppendResume(place.shard_key, place.id, response->mutable_places());
    response->add_place_ends(static_cast<uint32_t>(response->places().size()));
    v1::RangeProgress& range = *response->mutable_ranges(static_cast<int>(search->range()));
    range.set_documents(range.documents() + 1);
    if (std::ssize(response->packed()) >= room || response->place_ends_size() == request.limit() ||
        std::ssize(response->places()) > 4 * kUsualPageBytes)
      search->EndPage();
  }
  search->ReportProgress(response);
  search->ReportWork(response->mutable_work());
  // A key may be as large as its document. The proxy can do without the last place.
  constexpr size_t kLongestLastPlace = 4096;
  const int last = response->place_ends_size() - 1;
  const size_t others = last > 0 ? response->place_ends(last - 1) : 0;
  if (response->places().size() > others + kLongestLastPlace) {
    response->mutable_places()->resize(others);
    response->mutable_place_ends()->RemoveLast();
  }
  if (request.search().explain()) search->Explain(response->mutable_plans());
  if (!request.packs()) Unpack(response);
  return absl::OkStatus();
}

}  // namespace

void ReadPath::Scan(const CallState& call, const v1::ShardScanRequest* request, v1::ShardScanResponse* response,
                    DoneCallback done) {
  if (request->limit() < 0 || request->skip() < 0 || request->page_bytes() < 0)
    return done(InvalidArgument("limit, skip and page_bytes must not be negative"));
  core_->counts->samples.Offer(*request);
  BeginSearch(call, request, response, std::move(done), [=, this](SearchRequest wanted) {
    return ScanPage(*core_, call, *request, std::move(wanted), response);
  });
}

std::optional<uint32_t> ReadPath::Replay(const View& view, CopyId copy, const v1::MirroredRead& read) {
  if (read.has_get()) {
    v1::ShardGetRequest request = read.get();
    v1::ShardGetResponse response;
    request.mutable_route()->set_copy_id(copy.value());
    return ReadOne(view, request, &response).ok() ? std::optional(Crc32c(response.document())) : std::nullopt;
  }
  v1::ShardScanRequest request = read.scan();
  request.clear_packs();
  v1::ShardScanResponse response;
  const auto range = RequestedRange(request.route(), request.has_range() ? &request.range() : nullptr, "");
  if (!range.ok()) return std::nullopt;
  const CallState call{core_->clock->Now() + std::chrono::milliseconds(50), nullptr};
  const absl::Status scanned = ScanPage(*core_, call, request, {.ranges = {{copy, *range, view}}}, &response);
  if (!scanned.ok()) return std::nullopt;
  // Where a page ends for lack of time differs between the shards.
  if (!response.done() && response.documents_size() < request.limit()) return std::nullopt;
  uint32_t checksum = 0;
  for (const std::string& document : response.documents()) checksum = Crc32c(document, checksum);
  return checksum;
}

}  // namespace terrane::shard
