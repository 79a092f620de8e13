// insert, update, delete and findAndModify.
#include <utility>

#include "cluster/access/needs.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/id_index.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/counting.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/rehearsal/checks.h"
#include "proxy/mongo/sharding/config_writes.h"
#include "proxy/mongo/variables.h"
#include "proxy/mongo/write/writing.h"

namespace terrane::mongo {
namespace {

absl::Status ReadInsert(std::string_view bson, Variables&, Writes* writes) {
  writes->statements.emplace_back().set_insert(bson.data(), bson.size());
  return absl::OkStatus();
}

absl::Status ReadUpdate(std::string_view bson, Variables& variables, Writes* writes) {
  Arguments statement("update.updates", bson);
  return AddUpdate(statement, {"q", "u", "c"}, variables, writes);
}

absl::Status ReadDelete(std::string_view bson, Variables& variables, Writes* writes) {
  Arguments statement("delete.deletes", bson);
  statement.Require("limit");
  const int64_t limit = statement.Count("limit").value_or(1);
  if (limit > 1)
    return Error(Code::kFailedToParse, "field 'delete.deletes.limit' is ", limit, "; expected 0 for all, or 1");
  return AddDelete(statement, "q", limit == 0, variables, writes);
}

using StatementReader = absl::Status (*)(std::string_view, Variables&, Writes*);

// Returns the statements as they were given.
absl::StatusOr<std::vector<std::string_view>> ReadWrites(Command& command, std::string_view field, StatementReader read,
                                                         Writes* writes) {
  command.ReadCollection();
  Variables variables(command.variables, &command.arguments);
  std::vector<std::string_view> given = command.Statements(field);
  writes->in_index_order = command.FollowsMongoDb();
  writes->statements.reserve(given.size());
  for (const std::string_view one : given) TERRANE_RETURN_IF_ERROR(read(one, variables, writes));
  AskForErrors(command, writes);
  command.arguments.Flag("ordered");
  command.ReadTimestampBypass();
  command.ReadBypass();
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_RETURN_IF_ERROR(command.RequireWrite(command.collection, ActionsOf(*writes)));
  return given;
}

absl::Status CheckStatements(Command& command, std::string_view field, StatementReader read, CheckDepth* depth) {
  Writes writes;
  TERRANE_RETURN_IF_ERROR(ReadWrites(command, field, read, &writes).status());
  return CheckPlans(command, writes, depth);
}

Task WriteStatements(Command& command, std::string_view field, StatementReader read) {
  Writes writes;
  TERRANE_CO_ASSIGN_OR_RETURN(const auto given, ReadWrites(command, field, read, &writes));
  WriteTally tally(command.collection, command.arguments.Flag("ordered", true) || command.transaction != nullptr);
  TERRANE_CO_RETURN_IF_ERROR(command.CheckBlocks(given));
  const CountedWrites counted(command, writes, tally);
  const auto write = ShowsCluster(command) ? WriteConfig : RunWrites;
  TERRANE_CO_RETURN_IF_ERROR(co_await write(command, writes, &tally));
  if (command.transaction != nullptr && tally.stopped()) command.transaction->Fail(tally.first_error());
  tally.AppendTo(command.name == "update", &command.reply);
  co_return absl::OkStatus();
}

absl::Status ReadFindAndModify(Command& command, v1::FindAndModifyRequest* request) {
  Arguments& arguments = command.arguments;
  command.ReadCollection();
  Variables variables(command.variables, &arguments);
  request->set_collection(command.collection);
  const AskedCollation collation = ReadCollation(arguments);
  request->set_filter(FilterWithErrors(command, collation.InFilter(variables.InFilter(arguments.Document("query")))));
  request->set_projection(variables.InProjection(arguments.Document("fields")));
  request->set_sort(ReadSort(arguments));
  request->set_return_new(arguments.Flag("new"));
  request->set_upsert(arguments.Flag("upsert"));
  request->set_durable(command.durable);
  if (std::optional<v1::RetryId> retry = command.RetryOf(0)) *request->mutable_retry() = *std::move(retry);
  const bool removes = arguments.Flag("remove");
  if (removes == arguments.Any("update").has_value() || (removes && (request->upsert() || request->return_new()))) {
    return Error(Code::kFailedToParse, "findAndModify needs either update, or remove: true without new and upsert");
  }
  if (removes) {
    request->set_remove(true);
  } else {
    Change change = ReadChange(arguments, "update", variables);
    arguments.Fail(change.mistake);
    *(change.replaces ? request->mutable_replacement() : request->mutable_update()) = std::move(change.bson);
  }
  *request->mutable_search() = ReadSearchOptions(command, arguments);
  command.ReadTimestampBypass();
  command.ReadBypass();
  TERRANE_RETURN_IF_ERROR(arguments.Finish());
  return command.RequireWrite(command.collection, access::ActionsOf(*request));
}

}  // namespace

Task Insert(Command& command) {
  return WriteStatements(command, "documents", ReadInsert);
}

Task Update(Command& command) {
  return WriteStatements(command, "updates", ReadUpdate);
}

Task Delete(Command& command) {
  return WriteStatements(command, "deletes", ReadDelete);
}

Task FindAndModify(Command& command) {
  v1::FindAndModifyRequest request;
  v1::FindAndModifyResponse response;
  TERRANE_CO_RETURN_IF_ERROR(ReadFindAndModify(command, &request));
  if (ShowsCluster(command)) co_return RefuseConfigWrite(command);
  const std::optional<v1::BulkOperation> long_id = UpsertOfLongId(request);
  const IfMissing if_missing = request.upsert() ? IfMissing::kCreate : IfMissing::kFail;
  absl::Status status;
  std::shared_ptr<const proxy::OpenCollection> collection;
  do {
    TERRANE_CO_ASSIGN_OR_RETURN(const bool may_have_run, co_await MayHaveRunInFormer(command));
    if (may_have_run) {
      status = co_await command.Call(&proxy::DocumentHandlers::FindAndModify, request, &response);
      if (!IsMissingCollection(status)) break;
    }
    status = co_await Open(command, if_missing, &collection);
    if (!status.ok()) break;
    if (!request.upsert()) TERRANE_CO_RETURN_IF_ERROR(CheckRepeatable(command, *collection, request.filter()));
    FitNaturalOrder(command, request.mutable_sort());
    if (long_id && MustDropIdIndex(command, *long_id)) status = co_await DropIdIndex(command);
    if (status.ok()) status = co_await command.Call(&proxy::DocumentHandlers::FindAndModify, request, &response);
  } while (HasGone(command, *collection, status));
  if (IsMissingCollection(status) && !request.upsert()) status = CheckChange(request.filter(), request.update());
  TERRANE_CO_RETURN_IF_ERROR(status);

  const bool upserted = !response.upserted_id().empty();
  command.shared.counters.Add(Counter::kInserted, upserted ? 1 : 0);
  command.shared.counters.Add(Counter::kUpdated, response.modified());
  command.shared.counters.Add(Counter::kDeleted, response.deleted());
  Builder outcome = Object("n", upserted || response.matched() + response.deleted() > 0 ? 1 : 0);
  if (!request.remove()) outcome.Append("updatedExisting", response.matched() > 0);
  if (upserted) outcome.Append("upserted", FirstField(response.upserted_id()).value);
  command.reply.Append("lastErrorObject", outcome);
  command.reply.Append("value", response.found() ? ValueView(Type::kDocument, response.document()) : ValueView());
  co_return absl::OkStatus();
}

absl::Status CheckInsert(Command& command, CheckDepth* depth) {
  return CheckStatements(command, "documents", ReadInsert, depth);
}

absl::Status CheckUpdate(Command& command, CheckDepth* depth) {
  return CheckStatements(command, "updates", ReadUpdate, depth);
}

absl::Status CheckDelete(Command& command, CheckDepth* depth) {
  return CheckStatements(command, "deletes", ReadDelete, depth);
}

absl::Status CheckFindAndModify(Command& command, CheckDepth* depth) {
  v1::FindAndModifyRequest request;
  TERRANE_RETURN_IF_ERROR(ReadFindAndModify(command, &request));
  return CheckPlan(command, proxy::StatementOf(request), depth);
}

}  // namespace terrane::mongo
