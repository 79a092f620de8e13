// Find, FindOne, Count, Aggregate and Distinct.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "proxy/read/find_stream.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Sends all pages and ends the stream. At most two pages are in memory: the next one is requested while one is being
// sent. If the client gave no deadline, `context.deadline` is for the first page, and each further page has the same
// time.
void RunFind(StatementContext context, const v1::FindRequest& request, std::shared_ptr<FindStream> stream);

// Request and response must live until `done` is called. A search `in_steps` is answered after a second at the latest;
// otherwise `context.deadline` limits the whole search.
void RunFindOne(StatementContext context, const v1::FindOneRequest& request, v1::FindOneResponse* response,
                std::function<void(absl::Status)> done);

// Request and response must live until `done` is called.
void RunCount(StatementContext context, const v1::CountRequest& request, v1::CountResponse* response,
              std::function<void(absl::Status)> done);

// Request and response must live until `done` is called.
void RunExplain(StatementContext context, const v1::ExplainRequest& request, v1::ExplainResponse* response,
                std::function<void(absl::Status)> done);

// Runs a pipeline: its first part on the shards, the rest here, on the environment's executor. The time limits are those
// of RunFind. `context.collection` is null if the pipeline has no collection.
void RunAggregate(const StatementContext& context, const v1::AggregateRequest& request,
                  std::shared_ptr<FindStream> stream);
// The same for a find that the shards cannot sort. The request holds BSON, and the results get `format`.
void RunSort(const StatementContext& context, const v1::AggregateRequest& request, v1::DocumentFormat format,
             std::shared_ptr<FindStream> stream);

}  // namespace terrane::proxy
