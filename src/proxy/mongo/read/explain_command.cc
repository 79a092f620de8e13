// explain: how the shards search for the documents of a command. It changes nothing.
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "cluster/workload/query_shape.h"
#include "document/pipeline/needs.h"
#include "net/rpc/scram.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/protocol/versions.h"
#include "proxy/mongo/read/explain_answer.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/server/replica_set.h"
#include "proxy/mongo/variables.h"
#include "proxy/pipeline/distinct_pipeline.h"

namespace terrane::mongo {
namespace {

// A write is explained as the find for its documents.
absl::Status ReadExplainedFind(const Command& command, std::string_view name, Arguments& explained,
                               Variables& variables, v1::FindRequest* find) {
  const auto read = [&](Arguments& from, std::string_view filter) {
    find->set_filter(ReadCollation(from).InFilter(variables.InFilter(from.Document(filter))));
    find->set_sort(ReadSort(from));
    *find->mutable_search() = ReadSearchOptions(command, from);
  };
  if (name == "find") {
    read(explained, "filter");
    ReadFindOptions(command, explained, find);
    find->set_projection(variables.InProjection(explained.Document("projection")));
  } else if (name == "findAndModify" || name == "findandmodify") {
    read(explained, "query");
    find->set_limit(1);
  } else if (name == "update" || name == "delete") {
    const std::vector<std::string_view> statements = explained.DocumentList(name == "update" ? "updates" : "deletes");
    if (statements.size() != 1) return Error(Code::kInvalidLength, "explained write batches must be of size 1");
    Arguments statement(name, statements.front());
    read(statement, "q");
    find->set_limit(name == "delete" ? statement.Count("limit").value_or(0) : statement.Flag("multi") ? 0 : 1);
    if (find->limit() == 0) find->mutable_search()->clear_in_index_order();
    explained.Fail(statement.status());
  } else {
    return Error(Code::kCommandNotSupported, "cannot explain the command '", name, "'");
  }
  return explained.status();
}

// Returns the filter.
absl::StatusOr<std::string> ReadExplained(const Command& command, std::string_view name, Arguments& explained,
                                          v1::ExplainRequest* request) {
  Variables variables(command.variables, &explained);
  if (name != "aggregate" && name != "count" && name != "distinct") {
    TERRANE_RETURN_IF_ERROR(ReadExplainedFind(command, name, explained, variables, request->mutable_find()));
    return request->find().filter();
  }
  v1::AggregateRequest& aggregate = *request->mutable_aggregate();
  *aggregate.mutable_search() = ReadSearchOptions(command, explained);
  aggregate.set_allow_disk_use(true);
  std::string stages;
  if (name == "aggregate") {
    stages = variables.InPipeline(explained.Array("pipeline"));
  } else if (name == "count") {
    v1::FindRequest find;
    find.set_filter(variables.InFilter(explained.Document("query")));
    ReadCountOptions(explained, &find);
    stages = StagesOfCount(find);
  } else {
    aggregate.mutable_search()->set_distinct(std::string(explained.Text("key")));
    TERRANE_ASSIGN_OR_RETURN(stages, proxy::DistinctPipeline(explained.Text("key"), explained.Document("query")));
  }
  aggregate.set_pipeline(WithCollation(ReadCollation(explained), stages));
  TERRANE_RETURN_IF_ERROR(explained.status());
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline,
                           query::Pipeline::Parse(stages, Clock::System()->Wall().count()));
  return query::FirstMatchesOf(pipeline).filter;
}

// If $expr fails, a second run skips those documents, so that there are plans to show beside the error.
Task RunExplained(Command& command, const v1::ExplainRequest& request, ExplainedRun* run) {
  const std::string failing = FilterWithErrors(command, request.find().filter());
  if (failing != request.find().filter()) {
    v1::ExplainRequest strict = request;
    strict.mutable_find()->set_filter(failing);
    const absl::Status status = co_await command.Call(&proxy::DocumentHandlers::Explain, strict, &run->plans);
    if (!absl::IsInvalidArgument(status)) co_return status;
    run->failure = WithCodeOfMistake(status);
    run->plans.Clear();
  }
  co_return co_await command.Call(&proxy::DocumentHandlers::Explain, request, &run->plans);
}

std::vector<std::string> LastStagesOf(std::string_view name, Arguments& explained, const v1::FindRequest& find) {
  if (name == "aggregate" || name == "distinct") return {};
  if (name == "count") return {"COUNT"};
  if (name != "find") return {name == "delete" || explained.Flag("remove") ? "DELETE" : "UPDATE"};
  std::vector<std::string> stages;
  if (find.skip() > 0) stages.emplace_back("SKIP");
  if (!find.projection().empty()) stages.emplace_back("PROJECTION_DEFAULT");
  if (find.limit() > 0) stages.emplace_back("LIMIT");
  return stages;
}

// The same for queries that differ only in their values.
std::string HashOfShape(const workload::Query& query, std::string_view projection) {
  const std::string key = StrCat(workload::KeyOf(workload::ShapeOf(query)), projection);
  return absl::AsciiStrToUpper(absl::BytesToHexString(rpc::Sha256(key)));
}

Builder ServerInfoOf(const Shared& shared) {
  const size_t colon = shared.address.rfind(':');
  Builder info = Object("host", shared.address.substr(0, colon));
  if (int32_t port = 0; absl::SimpleAtoi(shared.address.substr(colon + 1), &port)) info.Append("port", port);
  return info.Append("version", kMongoVersion).Append("gitVersion", shared.commit);
}

}  // namespace

Task Explain(Command& command) {
  // An aggregate can ask for this with an option.
  const std::string_view inner =
      command.name == "explain" ? command.arguments.Document("explain") : command.request.command;
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.status());
  const Field first = FirstField(inner);
  if (first.value.type() != Type::kString)
    co_return Error(Code::kBadValue, "explain needs a command with the name of a collection");
  command.collection = StrCat(command.request.database, ".", first.value.AsString());
  const std::string_view verbosity = command.arguments.Text("verbosity");
  if (!verbosity.empty() && verbosity != "queryPlanner" && verbosity != "executionStats" &&
      verbosity != "allPlansExecution") {
    co_return Error(Code::kBadValue, "verbosity is '", verbosity,
                    "'; expected queryPlanner, executionStats or allPlansExecution");
  }
  Arguments explained(first.name, inner);
  v1::ExplainRequest request;
  request.set_collection(command.collection);
  *request.mutable_read() = command.read;
  TERRANE_CO_RETURN_IF_ERROR(co_await ComputeVariables(command, explained.Document("let")));
  const absl::StatusOr<std::string> filter = ReadExplained(command, first.name, explained, &request);
  if (!filter.ok()) co_return filter.status();
  TERRANE_CO_RETURN_IF_ERROR(command.RequireForContent(request));
  if (request.has_find()) {
    TERRANE_CO_RETURN_IF_ERROR(co_await OpenForHint(command, request.mutable_find()));
    TERRANE_CO_RETURN_IF_ERROR(co_await OpenForNaturalOrder(command, request.mutable_find()->mutable_sort()));
  }
  ExplainedRun run{command.collection, *filter};
  const absl::Status status = co_await RunExplained(command, request, &run);
  if (!status.ok() && !IsMissingCollection(status)) co_return status;
  run.milliseconds = (Clock::System()->Now() - command.began) / std::chrono::milliseconds(1);
  const auto map = command.shared.proxy.routes->Get();
  if (const auto* const routes = map->FindCollection(command.collection);
      routes != nullptr && routes->indexes != nullptr)
    run.indexes = *routes->indexes;
  run.shows_shards = ShowsShards(command);
  run.is_clustered = KnownOptions(command)->has_clustered_index();
  run.last_stages = LastStagesOf(first.name, explained, request.find());
  workload::Query shape{.operation = "find",
                        .collection = command.collection,
                        .filter = *filter,
                        .sort = request.find().sort(),
                        .collation = explained.Document("collation")};
  run.hash = HashOfShape(shape, request.find().projection()).substr(0, 8);
  shape.operation = request.has_aggregate() ? "aggregate" : first.name;
  if (request.has_aggregate()) shape.filter = request.aggregate().pipeline();
  command.reply.Append("explainVersion", "1").Append("queryPlanner", QueryPlannerOf(run));
  if (verbosity != "queryPlanner")
    command.reply.Append("executionStats", ExecutionStatsOf(run, verbosity != "executionStats"));
  command.reply.Append("queryShapeHash", HashOfShape(shape, request.find().projection()));
  command.reply.AppendDocument("command", inner).Append("serverInfo", ServerInfoOf(command.shared));
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
