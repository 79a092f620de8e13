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

// Counts the results of a statement, and answers with its plans.
class ExplainingStream final : public FindStream {
 public:
  ExplainingStream(const StatementContext& context, v1::ExplainResponse* response, frames::Done done)
      : call_(*context.caller), plans_(context.plans), response_(*response), done_(std::move(done)) {}
  const frames::Call& call() const override { return call_; }
  void WriteThen(FoundPage page, std::function<void(bool)> then) override {
    results_ += std::ssize(page.documents);
    then(true);
  }
  void WriteAndFinish(FoundPage page, absl::Status status) override {
    response_ = plans_->Take();
    response_.set_matches(results_ + std::ssize(page.documents));
    done_(std::move(status));
  }
  void Finish(absl::Status status) override { WriteAndFinish({}, std::move(status)); }

 private:
  const frames::Call& call_;
  const std::shared_ptr<PlanCollector> plans_;
  v1::ExplainResponse& response_;
  const frames::Done done_;
  int64_t results_ = 0;
};

void ExplainStatement(StatementContext context, const v1::ExplainRequest& request, v1::ExplainResponse* response,
                      frames::Done done) {
  context.plans = std::make_shared<PlanCollector>();
  const auto stream = std::make_shared<ExplainingStream>(context, response, std::move(done));
  const auto explained = [&request](auto statement) {
    statement.set_collection(request.collection());  // the rights were checked for this one
    *statement.mutable_read() = request.read();
    statement.mutable_search()->set_explain(true);
    return statement;
  };
  request.has_find() ? RunFind(context, explained(request.find()), stream)
                     : RunAggregate(context, explained(request.aggregate()), stream);
}

// Visits the pieces one after the other. `request` lacks route, range and resume.
Task<> ExplainChunks(StatementContext context, v1::ShardExplainRequest request, FilterPlan keys,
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

void RunExplain(StatementContext context, const v1::ExplainRequest& request, v1::ExplainResponse* response,
                std::function<void(absl::Status)> done) {
  if (request.has_find() || request.has_aggregate())
    return ExplainStatement(std::move(context), request, response, std::move(done));
  if (context.collection->is_view()) {
    return done(
        rpc::WithReason(FailedPrecondition(request.collection(), " is a view; explain the search in its source"),
                        v1::ErrorDetail::IS_A_VIEW));
  }
  if (absl::Status bad = CheckRead(request.read()); !bad.ok()) return done(bad);
  auto filter = VisibleFilter(context, request.format(), request.filter());
  if (!filter.ok()) return done(filter.status());
  auto sort = ToBson(request.format(), request.sort(), "sort", v1::ErrorDetail::BAD_FILTER);
  if (!sort.ok()) return done(sort.status());
  const auto plan = PlanFilter(context.collection->pattern, *filter, context.NowMs());
  if (!plan.ok()) return done(plan.status());
  const auto map = context.environment->calls->table->Get();
  if (const auto* routes = map->FindCollection(context.collection->id))
    response->set_chunks(static_cast<int64_t>(routes->chunks.size()));
  v1::ShardExplainRequest page;
  page.set_filter(*std::move(filter));
  page.set_sort(*std::move(sort));
  page.set_hint(request.hint());
  *page.mutable_read() = request.read();
  page.set_now_ms(plan->now_ms);
  WhenEnded(ExplainChunks(std::move(context), std::move(page), *plan, response), std::move(done));
}

}  // namespace terrane::proxy
