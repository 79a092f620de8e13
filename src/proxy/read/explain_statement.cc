#include <memory>
#include <string>
#include <utility>

#include "common/status.h"
#include "proxy/read/plan_collector.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/page_walk.h"
#include "proxy/route/router.h"
#include "routing/range_proto.h"

namespace terrane::proxy {
namespace {

using ExplainWalk = PageWalk<v1::ShardExplainRequest, v1::ShardExplainResponse>;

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
  void WriteThen(v1::FindResponse page, std::function<void(bool)> then) override {
    results_ += page.documents_size();
    then(true);
  }
  void WriteAndFinish(v1::FindResponse page, absl::Status status) override {
    response_ = plans_->Take();
    response_.set_matches(results_ + page.documents_size());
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
  auto filter = context.collection->FilterOf(request.format(), request.filter());
  if (!filter.ok()) return done(filter.status());
  auto sort = ToBson(request.format(), request.sort(), "sort", v1::ErrorDetail::BAD_FILTER);
  if (!sort.ok()) return done(sort.status());
  const auto plan = PlanFilter(context.collection->pattern, *filter, context.NowMs());
  if (!plan.ok()) return done(plan.status());
  const CollectionId collection = context.collection->id;
  const routing::RouteTable* const table = context.environment->calls->table;
  if (const auto* routes = table->Get()->FindCollection(collection)) {
    response->set_chunks(static_cast<int64_t>(routes->chunks.size()));
  }
  auto walk = std::make_shared<ExplainWalk>(
      context.environment->calls, collection, [deadline = context.deadline] { return deadline; }, context.caller,
      /*write=*/false, kExplain);
  walk->pieces = PiecesOf(*plan);
  // The part of the last request; its answer belongs to it.
  auto asked = std::make_shared<v1::KeyRange>();
  walk->prepare = [filter = *std::move(filter), sort = *std::move(sort), hint = request.hint(), read = request.read(),
                   now_ms = plan->now_ms, asked](v1::ShardExplainRequest& page) {
    page.set_filter(filter);
    page.set_sort(sort);
    page.set_hint(hint);
    *page.mutable_read() = read;
    page.set_now_ms(now_ms);
    *asked = page.range();
  };
  walk->page = [response, asked, collection, table](v1::ShardExplainResponse& page, const ExplainWalk::GoOn& go_on) {
    const routing::ChunkRoute* route = table->Get()->Find(collection, asked->min());
    const bool same = response->searched_size() > 0 && response->searched().rbegin()->range().max() == asked->max() &&
                      response->searched().rbegin()->range().unbounded() == asked->unbounded();
    v1::ExplainedChunk* chunk =
        same ? response->mutable_searched(response->searched_size() - 1) : response->add_searched();
    if (!same) *chunk->mutable_range() = *asked;
    if (route != nullptr) chunk->set_shard(route->shard);
    AddPage(page.plan(), chunk->mutable_plan());
    response->set_matches(response->matches() + page.plan().matches());
    go_on(true);
  };
  walk->end = std::move(done);
  walk->Start();
}

}  // namespace terrane::proxy
