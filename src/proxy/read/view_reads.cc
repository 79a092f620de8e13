#include "proxy/read/view_reads.h"

#include "document/builder.h"
#include "proxy/read/collected_stream.h"
#include "proxy/read/find_plan.h"
#include "proxy/read/read_statements.h"

namespace terrane::proxy {

void FindOneByFind(const StatementContext& context, const v1::FindOneRequest& request, v1::FindOneResponse* response,
                   frames::Done done) {
  v1::FindRequest find;
  find.set_collection(request.collection());
  find.set_format(request.format());
  find.set_filter(request.filter());
  find.set_projection(request.projection());
  find.set_limit(1);
  *find.mutable_read() = request.read();
  if (request.has_search()) *find.mutable_search() = request.search();
  auto take = [response, done = std::move(done)](const absl::Status& status, FoundPage& all) {
    response->set_found(!all.documents.empty());
    if (response->found()) response->set_document(std::string(all.documents[0]));
    done(status);
  };
  RunFind(context, find, std::make_shared<CollectedStream>(context.caller, std::move(take)));
}

void CountInView(const StatementContext& context, const v1::CountRequest& request, v1::CountResponse* response,
                 frames::Done done) {
  const absl::StatusOr<FindPlan> plan = PlanFind(context, request.format(), request.filter(), "", request.read());
  if (!plan.ok()) return done(plan.status());
  document::ArrayBuilder stages;
  if (!plan->filter.empty()) stages.Add(document::Builder().AppendDocument("$match", plan->filter));
  v1::AggregateRequest count;
  count.set_collection(request.collection());
  count.set_pipeline(stages.Add(document::Builder().Append("$count", "n")).Finish());
  count.set_allow_disk_use(true);
  *count.mutable_read() = request.read();
  auto take = [response, done = std::move(done)](const absl::Status& status, FoundPage& all) {
    for (const std::string_view result : all.documents)
      response->set_count(document::Fields(result).begin()->value.AsInt64());
    done(status);
  };
  RunAggregate(context, count, std::make_shared<CollectedStream>(context.caller, std::move(take)));
}

}  // namespace terrane::proxy
