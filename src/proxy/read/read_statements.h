// Find, FindOne, Count, Aggregate and Distinct.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "proxy/read/find_stream.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// A search that finds nothing for this long sends an answer, to show that it is still running.
inline constexpr std::chrono::seconds kSignOfLife{1};

// Sends all pages and ends the stream. If the client gave no deadline, each page has the default time.
void RunFind(StatementContext context, const v1::FindRequest& request, const std::shared_ptr<FindStream>& stream);

// A search `in_steps` is answered after a second at the latest; otherwise `context.deadline` limits the whole search.
Task<> RunFindOne(StatementContext context, const v1::FindOneRequest& request, v1::FindOneResponse* response);
Task<> RunCount(StatementContext context, const v1::CountRequest& request, v1::CountResponse* response);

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
