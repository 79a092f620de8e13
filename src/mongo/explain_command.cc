// explain: how the shards search for the documents of a command. It changes nothing.
#include <map>

#include "mongo/collations.h"
#include "mongo/commands.h"
#include "mongo/find_options.h"
#include "mongo/variables.h"
#include "query/pipeline.h"
#include "routing/range_proto.h"

namespace terrane::mongo {
namespace {

absl::Status ReadSearch(const Command& command, std::string_view name, Arguments& explained,
                        v1::ExplainRequest* search) {
  Variables variables(command.variables, &explained);
  search->set_sort(ReadSort(explained));
  if (name == "find") {
    search->set_filter(variables.InFilter(explained.Document("filter")));
    search->set_hint(ReadHint(explained));
  } else if (name == "count" || name == "distinct" || name == "findAndModify" || name == "findandmodify") {
    search->set_filter(variables.InFilter(explained.Document("query")));
  } else if (name == "update" || name == "delete") {
    const std::vector<std::string_view> statements = explained.DocumentList(name == "update" ? "updates" : "deletes");
    if (statements.size() != 1) return Error(Code::kInvalidLength, "explained write batches must be of size 1");
    Arguments statement(name, statements.front());
    search->set_filter(ReadCollation(statement).InFilter(variables.InFilter(statement.Document("q"))));
    explained.Fail(statement.status());
  } else if (name == "aggregate") {
    TERRANE_ASSIGN_OR_RETURN(
        const query::Pipeline pipeline,
        query::Pipeline::Parse(variables.InPipeline(explained.Array("pipeline")), Clock::System()->Wall().count()));
    search->set_filter(pipeline.filter());
  } else {
    return Error(Code::kCommandNotSupported, "cannot explain the command '", name, "'");
  }
  const document::Collation collation = ReadCollation(explained);
  search->set_filter(collation.InFilter(search->filter()));
  if (!collation.is_simple()) search->clear_sort();  // no index has the order
  return explained.status();
}

Builder StageOf(const v1::SearchPlan& plan, bool by_key) {
  Builder stage = Object("stage", !plan.index().empty() ? "FETCH" : by_key ? "CLUSTERED_IXSCAN" : "COLLSCAN");
  if (!plan.index().empty()) {
    ArrayBuilder bounds;
    for (const std::string& bound : plan.bounds()) bounds.Add(bound);
    stage.Append("inputStage",
                 Object("stage", "IXSCAN").Append("indexName", plan.index()).Append("indexBounds", bounds));
  }
  stage.Append("reason", plan.why());
  if (!plan.order().empty()) stage.Append("order", plan.order());
  return stage;
}

// Whether the shard key has limited the search to a part of the chunk.
bool SearchedByKey(const Command& command, const v1::ExplainedChunk& searched) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* collection = map->FindCollection(command.collection);
  const routing::ChunkRoute* route =
      collection != nullptr ? map->Find(collection->id, searched.range().min()) : nullptr;
  return route != nullptr && route->range != routing::FromProto(searched.range());
}

struct SearchWork {
  void Add(const v1::SearchPlan& plan) {
    matches += plan.matches();
    entries += plan.entries();
    documents += plan.documents();
  }
  Builder Describe() const {
    return Object("nReturned", Narrow(matches))
        .Append("totalKeysExamined", Narrow(entries))
        .Append("totalDocsExamined", Narrow(documents));
  }
  int64_t matches = 0;
  int64_t entries = 0;
  int64_t documents = 0;
};

void AnswerWithPlan(Command& command, const v1::ExplainResponse& response, bool with_work) {
  SearchWork total;
  std::map<std::string, std::pair<Builder, SearchWork>> shards;  // with the plan of the first chunk
  for (const v1::ExplainedChunk& chunk : response.searched()) {
    if (!shards.contains(chunk.shard()))
      shards[chunk.shard()].first = StageOf(chunk.plan(), SearchedByKey(command, chunk));
    shards[chunk.shard()].second.Add(chunk.plan());
    total.Add(chunk.plan());
  }
  ArrayBuilder plans;
  ArrayBuilder works;
  for (const auto& [name, shard] : shards) {
    plans.Add(Object("shardName", name)
                  .Append("namespace", command.collection)
                  .Append("winningPlan", shard.first)
                  .Append("rejectedPlans", ArrayBuilder()));
    works.Add(shard.second.Describe().Append("shardName", name).Append("executionStages", shard.first));
  }
  const std::string_view top = shards.empty() ? "EOF" : shards.size() == 1 ? "SINGLE_SHARD" : "SHARD_MERGE";
  Builder planner =
      Object("namespace", command.collection).Append("winningPlan", Object("stage", top).Append("shards", plans));
  command.reply.Append("queryPlanner", planner.Append("rejectedPlans", ArrayBuilder()));
  if (!with_work) return;
  Builder work = total.Describe().Append("executionSuccess", true);
  work.Append("executionTimeMillis", Narrow((Clock::System()->Now() - command.began) / std::chrono::milliseconds(1)));
  command.reply.Append("executionStats", work.Append("executionStages", Object("stage", top).Append("shards", works)));
}

}  // namespace

Task Explain(Command& command) {
  // An aggregate can ask for this with an option.
  const std::string_view inner =
      command.name == "explain" ? command.arguments.Document("explain") : command.request.command;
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
  v1::ExplainResponse response;
  request.set_collection(command.collection);
  *request.mutable_read() = command.read;
  TERRANE_CO_RETURN_IF_ERROR(co_await ComputeVariables(command, explained.Document("let")));
  TERRANE_CO_RETURN_IF_ERROR(ReadSearch(command, first.name, explained, &request));
  const absl::Status status = co_await command.Call(&proxy::DocumentHandlers::Explain, request, &response);
  if (!status.ok() && !IsMissingCollection(status)) co_return status;
  AnswerWithPlan(command, response, verbosity != "queryPlanner");
  command.reply.AppendDocument("command", inner);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
