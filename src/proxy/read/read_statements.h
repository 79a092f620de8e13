// Find, FindOne, Count, Aggregate and Distinct.
#pragma once

#include <chrono>
#include <optional>

#include "proxy/read/find_stream.h"
#include "proxy/statement.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// A search that finds nothing for this long sends an answer, to show that it is still running.
inline constexpr std::chrono::seconds kSignOfLife{1};

// If the client gave no deadline, each page has the default time.
Task<> RunFind(StatementContext context, const v1::FindRequest& request, FindStream* stream);
// A search `in_steps` is answered after a second at the latest; otherwise `context.deadline` limits the whole search.
Task<> RunFindOne(StatementContext context, const v1::FindOneRequest& request, v1::FindOneResponse* response);
Task<> RunCount(StatementContext context, const v1::CountRequest& request, v1::CountResponse* response);
Task<> RunExplain(StatementContext context, const v1::ExplainRequest& request, v1::ExplainResponse* response);
// Runs a pipeline: its first part on the shards, the rest here, on the environment's executor. The time limits are those
// of RunFind. `context.collection` is null if the pipeline has no collection. With `of_find`, the pipeline stands for a find:
// the request holds BSON, and the results get that format.
Task<> RunAggregate(StatementContext context, const v1::AggregateRequest& request, FindStream* stream,
                    std::optional<v1::DocumentFormat> of_find = std::nullopt);

}  // namespace terrane::proxy
