#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cluster/routing/range_proto.h"
#include "common/base/status.h"
#include "proxy/global/entries.h"
#include "proxy/read/plan_collector.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/routed_call.h"
#include "proxy/route/router.h"
#include "proxy/route/walk_piece.h"
#include "proxy/within_rights.h"

namespace terrane::proxy {
namespace {

// Adds a page to the plan of the pages before it.
void AddPage(const v1::SearchPlan& page, v1::SearchPlan* plan) {
  const int64_t documents = plan->documents() + page.documents();
  const int64_t entries = plan->entries() + page.entries();
  const int64_t matches = plan->matches() + page.matches();
  *plan = page;
  plan->set_documents(documents);
  plan->set_entries(entries);
  plan->set_matches(matches);
}

struct CountingStream final : FindStream {
  void Write(FoundPage page) override { results += std::ssize(page.documents); }

  int64_t results = 0;
};

// Runs the statement, and answers with its plans.
template <typename Statement>
Task<> ExplainStatement(StatementContext context, const v1::ExplainRequest& request, const Statement& asked,
                        v1::ExplainResponse* response) {
  context.plans = std::make_shared<PlanCollector>();
  Statement statement = asked;
  statement.set_collection(request.collection());  // the rights were checked for this one
  *statement.mutable_read() = request.read();
  statement.mutable_search()->set_explain(true);
  CountingStream stream;
  if constexpr (std::is_same_v<Statement, v1::FindRequest>) {
    TERRANE_CO_RETURN_IF_ERROR(co_await RunFind(context, statement, &stream));
  } else {
    TERRANE_CO_RETURN_IF_ERROR(co_await RunAggregate(context, statement, &stream));
  }
  *response = context.plans->Take();
  response->set_matches(stream.results);
  co_return absl::OkStatus();
}

// Visits the pieces one after the other. `request` lacks route, range and resume.
Task<> ExplainChunks(const StatementContext& context, const v1::ShardExplainRequest& request, FilterPlan& keys,
                     v1::ExplainResponse* response) {
  const std::optional<NamedValue> value =
      request.hint().empty() ? ValueToLookUp(context, keys, v1::SearchOptions::default_instance(), request.read())
                             : std::nullopt;
  Lookup lookup;
  if (value) {
    TERRANE_CO_ASSIGN_OR_RETURN(lookup, co_await LookUp(context, *value, request.read()));
  }
  lookup.Narrow(&keys);
  const CallEnvironment* const calls = context.environment->calls;
  const CollectionId collection = context.collection->id;
  std::deque<WalkPiece> pieces = FitToChunks(*calls->table->Get(), collection, PiecesOf(keys));
  while (!pieces.empty()) {
    WalkPiece& piece = pieces.front();
    const auto call = std::make_shared<ShardCall<v1::ShardExplainRequest, v1::ShardExplainResponse>>(
        calls, context.Scope(), piece.range.min, /*write=*/false, kExplain);
    call->request = request;
    routing::ToProto(piece.range, call->request.mutable_range());
    call->request.set_resume(piece.resume);
    if (piece.filter != nullptr) call->request.set_filter(*piece.filter);
    call->fits = [&piece](const routing::ChunkRoute& route) { return route.range.Contains(piece.range); };
    TERRANE_CO_ASSIGN_OR_RETURN(const bool was_sent, co_await call->Await());
    if (!was_sent) {
      pieces = FitToChunks(*calls->table->Get(), collection, std::move(pieces));
      continue;
    }
    if (piece.resume.empty()) *response->add_searched()->mutable_range() = call->request.range();
    v1::ExplainedChunk& chunk = *response->mutable_searched()->rbegin();
    chunk.set_shard(call->request.route().shard());
    AddPage(call->response.plan(), chunk.mutable_plan());
    if (lookup.is_known)
      chunk.mutable_plan()->set_why(
          StrCat("the global index ", value->index->definition.name(), " names the shard key"));
    response->set_matches(response->matches() + call->response.plan().matches());
    if (call->response.done()) {
      pieces.pop_front();
    } else if (!ResumeAfter(call->response.resume(), &piece)) {
      co_return Internal("the shard's resume key is outside the requested range");
    }
  }
  co_return absl::OkStatus();
}

}  // namespace

Task<> RunExplain(StatementContext context, const v1::ExplainRequest& request, v1::ExplainResponse* response) {
  response->Clear();  // if it runs again
  if (request.has_find()) co_return co_await ExplainStatement(context, request, request.find(), response);
  if (request.has_aggregate()) co_return co_await ExplainStatement(context, request, request.aggregate(), response);
  if (context.collection->is_view()) {
    co_return rpc::WithReason(FailedPrecondition(request.collection(), " is a view; explain the search in its source"),
                              v1::ErrorDetail::IS_A_VIEW);
  }
  TERRANE_CO_RETURN_IF_ERROR(CheckRead(request.read()));
  v1::ShardExplainRequest page;
  TERRANE_CO_ASSIGN_OR_RETURN(*page.mutable_filter(), VisibleFilter(context, request.format(), request.filter()));
  TERRANE_CO_ASSIGN_OR_RETURN(*page.mutable_sort(),
                              ToBson(request.format(), request.sort(), "sort", v1::ErrorDetail::BAD_FILTER));
  TERRANE_CO_ASSIGN_OR_RETURN(FilterPlan keys, PlanFilter(context.collection->pattern, page.filter(), context.NowMs()));
  const auto map = context.environment->calls->table->Get();
  if (const auto* routes = map->FindCollection(context.collection->id))
    response->set_chunks(static_cast<int64_t>(routes->chunks.size()));
  page.set_hint(request.hint());
  *page.mutable_read() = request.read();
  page.set_now_ms(keys.now_ms);
  co_return co_await ExplainChunks(context, page, keys, response);
}

}  // namespace terrane::proxy
