// Find, FindOne and Count. They take the pages of a search in batches, each of one moment.
#include <algorithm>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "document/value.h"
#include "proxy/read/collected_stream.h"
#include "proxy/read/page_deadline.h"
#include "proxy/read/query_plan.h"
#include "proxy/read/read_statements.h"
#include "proxy/read/resume_token.h"

namespace terrane::proxy {
namespace {

// A stream collects smaller pages, so that a read of several shards can still begin again.
constexpr size_t kBytesOfStreamPage = size_t{512} << 10;

struct FoundBatch {
  absl::InlinedVector<PackedStrings, 1> pages;  // none is empty; a stream has at most one
  size_t bytes = 0;
  bool is_last = false;
  bool is_named = false;  // as in WalkPage
  bool needs_pipeline = false;
  absl::Status error{};  // after the pages
};

bool NeedsPipeline(const StatementContext& context, const Query& query) {
  return context.collection->is_view() || (!query.sort.empty() && !context.ShardsCanSort(query.filter));
}

// With `shows_life`, it ends after a second, even without documents. That shows a client that the search still runs.
Task<absl::StatusOr<FoundBatch>> ReadBatch(Search& search, const Demand* demand, bool shows_life = false) {
  const StatementContext& context = search.context();
  const MonotonicTime show_life = shows_life ? context.clock().Now() + kSignOfLife : MonotonicTime::max();
  const Place start = search.place();
  Budget::Share memory(demand != nullptr && demand->may_be_short ? demand->memory : nullptr);
  FoundBatch batch;
  for (Room room = demand != nullptr ? demand->room : Room();;) {
    absl::StatusOr<WalkPage> page = co_await search.Next(room);
    if (IsMomentPassed(page.status())) {
      co_await Callback<bool>([&](auto then) { search.moment()->Advance(then); });
      if (context.caller != nullptr) context.caller->NoteResent();
      search.Rewind(start);
      batch = {};
      room = demand != nullptr ? demand->room : Room();
      continue;
    }
    // A stream's client gets the documents before the error, and can continue after them.
    if (!page.ok() && (demand != nullptr || batch.pages.empty())) co_return page.status();
    if (!page.ok()) {
      batch.error = page.status();
      co_return batch;
    }
    if (page->no_order && search.query().sort.empty()) {
      search.UseKeyOrder();
      continue;
    }
    room.Take(page->documents);
    batch.bytes += page->documents.bytes();
    if (demand == nullptr && !batch.pages.empty()) {
      batch.pages[0].Add(page->documents, 0, page->documents.size());
    } else if (!page->documents.empty()) {
      batch.pages.push_back(std::move(page->documents));
    }
    batch.is_last = page->is_last;
    batch.is_named = page->is_named;
    batch.needs_pipeline = page->no_order;
    const bool has_enough = demand == nullptr
                                ? batch.bytes >= (search.moment() != nullptr ? kBytesOfStreamPage : 1)
                                : !memory.Resize(static_cast<int64_t>(batch.bytes)) && !batch.pages.empty();
    if (page->is_last || page->is_full || has_enough) co_return batch;
    if (shows_life && !page->skips && context.clock().Now() >= show_life) co_return batch;
  }
}

// The next batch of a cursor. `ahead` was read from `start` on, before the client asked for it.
Task<absl::StatusOr<FoundBatch>> ReadNextBatch(Search& search, const Demand& demand, std::optional<FoundBatch> ahead,
                                               Place start) {
  if (search.moment() != nullptr) search.moment()->Renew();
  if (ahead) {
    const absl::StatusOr<bool> is_unchanged = co_await search.Confirm(start);
    if (is_unchanged.value_or(false)) co_return *std::move(ahead);
    search.Rewind(std::move(start));
  }
  if (demand.reads_anew) search.ReadAnew();
  co_return co_await ReadBatch(search, &demand);
}

// A cursor ends with a rename. Its user may have no rights for the new name.
absl::Status CheckName(const StatementContext& context, const std::string& name) {
  const auto map = context.environment->calls->table->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(context.collection->id);
  return routes == nullptr || routes->name == name ? absl::OkStatus() : NoSuchCollection(name, {});
}

// This function and the next return the last batch, which they have not sent.
Task<absl::StatusOr<FoundBatch>> ServeCursor(Search& search, const v1::FindRequest& request, FindStream& stream,
                                             Demand demand) {
  Budget::Share memory(demand.memory);
  if (demand.reads_anew) search.ReadAnew();
  TERRANE_CO_ASSIGN_OR_RETURN(FoundBatch batch, co_await ReadBatch(search, &demand));
  for (bool is_first = true; !batch.is_last; is_first = false) {
    // The client takes long for such a batch, and the next one can be ready by then.
    const bool reads_ahead = !is_first && batch.bytes >= demand.reads_ahead_from && !search.is_busy() &&
                             !demand.reads_anew && demand.memory->used() < demand.memory->limit() / 4;
    memory.Force(search.bytes_ahead());
    for (PackedStrings& page : batch.pages) stream.Write({std::move(page)});
    const Task<absl::StatusOr<Demand>> asked = stream.NextDemand();
    const Place start = search.place();
    std::optional<FoundBatch> ahead;
    if (reads_ahead) {
      absl::StatusOr<FoundBatch> read = co_await ReadBatch(search, &demand);
      if (read.ok()) ahead = *std::move(read);
      if (!ahead) search.Rewind(start);
      memory.Force(search.bytes_ahead() + static_cast<int64_t>(ahead ? ahead->bytes : 0));
    }
    TERRANE_CO_ASSIGN_OR_RETURN(const Demand next, co_await asked);
    if (ahead && next.room != demand.room) {
      ahead.reset();
      search.Rewind(start);
    }
    demand = next;
    TERRANE_CO_ASSIGN_OR_RETURN(batch, co_await ReadNextBatch(search, demand, std::move(ahead), start));
    TERRANE_CO_RETURN_IF_ERROR(CheckName(search.context(), request.collection()));
  }
  co_return batch;
}

FoundPage PageOf(FoundBatch* batch, const Search& search, v1::DocumentFormat format) {
  return {batch->pages.empty() ? PackedStrings() : InFormat(format, std::move(batch->pages.back())),
          batch->is_named || search.place().skip > 0 ? "" : search.place().token};
}

Task<absl::StatusOr<FoundBatch>> ServeStream(Search& search, v1::DocumentFormat format, FindStream& stream) {
  while (true) {
    // For a slow client, shards would have to keep ever more old versions.
    if (search.moment() != nullptr && search.query().is_sorted && search.moment()->state().age > kSignOfLife)
      search.moment()->Renew();
    TERRANE_CO_ASSIGN_OR_RETURN(FoundBatch batch, co_await ReadBatch(search, nullptr, /*shows_life=*/true));
    if (batch.is_last) co_return batch;
    stream.Write(PageOf(&batch, search, format));
    TERRANE_CO_RETURN_IF_ERROR(co_await stream.AwaitRoom());
    TERRANE_CO_RETURN_IF_ERROR(batch.error);
  }
}

// The first result of the query as a pipeline. Empty: there is none.
Task<absl::StatusOr<std::string>> FirstOfPipeline(const StatementContext& context, const v1::AggregateRequest& request,
                                                  v1::DocumentFormat format) {
  CollectedStream results;
  TERRANE_CO_RETURN_IF_ERROR(co_await RunAggregate(context, request, &results, format));
  co_return std::string(results.all.documents.empty() ? "" : results.all.documents[0]);
}

// A read of one named document needs no moment.
template <typename Request>
Task<> Prepare(StatementContext* context, const Request& request, Query* query, std::shared_ptr<Moment>* moment) {
  if constexpr (requires { request.resume_token(); }) {
    if (!request.resume_token().empty()) TERRANE_CO_RETURN_IF_ERROR(FollowToken(request.resume_token(), context));
  }
  TERRANE_CO_ASSIGN_OR_RETURN(*query, PlanQuery(*context, request));
  if (query->read.after_time() != 0) TERRANE_CO_RETURN_IF_ERROR(co_await AwaitTime(*context, query->read.after_time()));
  if (!query->keys.full_key()) *moment = MomentFor(*context, query->read);
  co_return absl::OkStatus();
}

}  // namespace

Task<> RunFind(StatementContext context, const v1::FindRequest& request, FindStream* stream) {
  if (request.limit() < 0) co_return InvalidArgument("limit is ", request.limit(), "; it cannot be negative");
  if (request.skip() < 0) co_return InvalidArgument("skip is ", request.skip(), "; it cannot be negative");
  if (request.ordered() && !request.sort().empty())
    co_return InvalidArgument("a find cannot have both `sort` and `ordered`");
  Query query;
  std::shared_ptr<Moment> moment;
  TERRANE_CO_RETURN_IF_ERROR(co_await Prepare(&context, request, &query, &moment));
  // A token lies after the skipped documents.
  const Place start{request.resume_token(), request.resume_token().empty() ? request.skip() : 0, request.limit()};
  Search search(context, std::move(query), start, PageDeadline(context), std::move(moment));
  absl::StatusOr<FoundBatch> last = FoundBatch{.needs_pipeline = true};
  if (!NeedsPipeline(context, search.query())) {
    const std::optional<Demand> demand = stream->FirstDemand();
    Task<absl::StatusOr<FoundBatch>> serving =
        demand ? ServeCursor(search, request, *stream, *demand) : ServeStream(search, request.format(), *stream);
    last = co_await serving;
  }
  if (!last.ok()) co_return last.status();
  if (last->needs_pipeline) {
    const v1::AggregateRequest pipeline = AsPipeline(request.collection(), search.query(), start);
    co_return co_await RunAggregate(context, pipeline, stream, request.format());
  }
  for (size_t i = 1; i < last->pages.size(); ++i) stream->Write({std::move(last->pages[i - 1])});
  if (!last->pages.empty() || (search.query().is_sorted && !last->is_named))
    stream->Write(PageOf(&*last, search, request.format()));
  co_return absl::OkStatus();
}

Task<> RunFindOne(StatementContext context, const v1::FindOneRequest& request, v1::FindOneResponse* response) {
  Query query;
  std::shared_ptr<Moment> moment;
  TERRANE_CO_RETURN_IF_ERROR(co_await Prepare(&context, request, &query, &moment));
  const Place start{.token = request.resume_token(), .limit = 1};
  const bool in_steps = request.in_steps() && !query.is_sorted;
  std::function<MonotonicTime()> deadline = [at = context.deadline] { return at; };
  if (query.is_sorted) deadline = PageDeadline(context);
  Search search(std::move(context), std::move(query), start, std::move(deadline), std::move(moment));
  FoundBatch batch{.needs_pipeline = true};
  if (!NeedsPipeline(search.context(), search.query())) {
    TERRANE_CO_ASSIGN_OR_RETURN(batch, co_await ReadBatch(search, nullptr, in_steps));
  }
  if (batch.needs_pipeline) {
    const v1::AggregateRequest pipeline = AsPipeline(request.collection(), search.query(), start);
    TERRANE_CO_ASSIGN_OR_RETURN(*response->mutable_document(),
                                co_await FirstOfPipeline(search.context(), pipeline, request.format()));
  } else if (!batch.pages.empty()) {
    response->set_document(InFormat(request.format(), std::string(batch.pages[0][0])));
  } else if (!batch.is_last) {
    response->set_resume_token(search.place().token);
  }
  response->set_found(!response->document().empty());
  co_return absl::OkStatus();
}

Task<> RunCount(StatementContext context, const v1::CountRequest& request, v1::CountResponse* response) {
  Query query;
  std::shared_ptr<Moment> moment;
  TERRANE_CO_RETURN_IF_ERROR(co_await Prepare(&context, request, &query, &moment));
  if (context.collection->is_view()) {
    const v1::AggregateRequest pipeline = AsPipeline(request.collection(), query, {});
    TERRANE_CO_ASSIGN_OR_RETURN(const std::string sum, co_await FirstOfPipeline(context, pipeline, v1::BSON));
    response->set_count(sum.empty() ? 0 : document::Fields(sum).begin()->value.AsInt64());
    co_return absl::OkStatus();
  }
  const auto deadline = [at = context.deadline] { return at; };
  Search search(std::move(context), std::move(query), {}, deadline, std::move(moment));
  const absl::StatusOr<FoundBatch> all = co_await ReadBatch(search, nullptr);
  response->set_count(all.ok() ? search.count() : 0);
  co_return all.status();
}

}  // namespace terrane::proxy
