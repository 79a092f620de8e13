// insert, update, delete and findAndModify.
#include <algorithm>
#include <utility>

#include "mongo/admin.h"
#include "mongo/collations.h"
#include "mongo/commands.h"
#include "mongo/find_options.h"
#include "mongo/id_index.h"
#include "mongo/variables.h"
#include "mongo/writing.h"

namespace terrane::mongo {
namespace {

struct Change {
  bool replaces = false;
  std::string bson;  // as the gRPC API takes it
};

// Reads operators, stages or a replacement from the field `name`, together with `arrayFilters`.
Change ReadChange(Arguments& arguments, std::string_view name, Variables& variables) {
  arguments.Require(name);
  const std::string_view filters = arguments.Array("arrayFilters");
  const bool has_filters = filters.size() > kEmptyDocument.size();
  const bool has_stages = arguments.Any(name).value_or(ValueView()).type() == Type::kArray;
  const std::string_view given = has_stages ? arguments.Array(name) : arguments.Document(name);
  const bool has_operators = FirstField(given).name.starts_with('$');
  if (has_filters && !has_operators) {
    arguments.Fail(
        Error(Code::kFailedToParse, "arrayFilters are for update operators, not for stages or a replacement"));
  }
  if (has_stages)
    return {.bson = given == kEmptyDocument ? Object("$set", Builder()).Finish() : variables.InPipeline(given)};
  if (!has_filters) return {.replaces = !has_operators, .bson = std::string(given.empty() ? kEmptyDocument : given)};
  Builder operators;
  for (const Field& field : Fields(given)) operators.AppendElement(field.element);
  return {.bson = operators.AppendArray("arrayFilters", filters).Finish()};
}

// Reads what the statements of updates and deletes have in common. Returns the filter.
std::string ReadSelection(Arguments& statement, Variables& variables, v1::BulkOperation* out) {
  statement.Require("q");
  *out->mutable_search() = ReadSearchOptions(statement);
  return ReadCollation(statement).InFilter(variables.InFilter(statement.Document("q")));
}

absl::Status ReadInsert(std::string_view bson, Variables&, v1::BulkOperation* out) {
  out->set_insert(bson.data(), bson.size());
  return absl::OkStatus();
}

absl::Status ReadUpdate(std::string_view bson, Variables& variables, v1::BulkOperation* out) {
  Arguments statement("update.updates", bson);
  std::string filter = ReadSelection(statement, variables, out);
  Change change = ReadChange(statement, "u", variables);
  const bool multi = statement.Flag("multi");
  const bool upsert = statement.Flag("upsert");
  statement.Refuse({"sort", "c"});
  RefuseComparisons(ReadCollation(statement), statement, {"u", "arrayFilters"});
  TERRANE_RETURN_IF_ERROR(statement.Finish());
  if (change.replaces) {
    if (multi) return Error(Code::kFailedToParse, "multi update is not supported for replacement-style update");
    out->mutable_replace()->set_filter(std::move(filter));
    out->mutable_replace()->set_replacement(std::move(change.bson));
    out->mutable_replace()->set_upsert(upsert);
  } else {
    out->mutable_update()->set_filter(std::move(filter));
    out->mutable_update()->set_update(std::move(change.bson));
    out->mutable_update()->set_upsert(upsert);
    out->mutable_update()->set_multi(multi);
  }
  return absl::OkStatus();
}

absl::Status ReadDelete(std::string_view bson, Variables& variables, v1::BulkOperation* out) {
  Arguments statement("delete.deletes", bson);
  out->mutable_remove()->set_filter(ReadSelection(statement, variables, out));
  statement.Require("limit");
  const int64_t limit = statement.Count("limit").value_or(1);
  if (limit > 1)
    return Error(Code::kFailedToParse, "field 'delete.deletes.limit' is ", limit, "; expected 0 for all, or 1");
  out->mutable_remove()->set_multi(limit == 0);
  return statement.Finish();
}

bool MayInsertLongId(const v1::BulkOperation& one) {
  if (one.update().upsert()) return HasLongId(one.update().filter()) || HasLongId(one.update().update());
  if (one.replace().upsert()) return HasLongId(one.replace().filter()) || HasLongId(one.replace().replacement());
  return HasLongId(one.insert());
}

Task WriteStatements(Command& command, std::string_view field,
                     absl::Status (*read)(std::string_view, Variables&, v1::BulkOperation*)) {
  command.ReadCollection();
  Variables variables(command.variables, &command.arguments);
  const std::vector<std::string_view> given = command.Statements(field);
  std::vector<v1::BulkOperation> statements(given.size());
  for (size_t i = 0; i < given.size(); ++i) TERRANE_CO_RETURN_IF_ERROR(read(given[i], variables, &statements[i]));
  WriteTally tally(command.collection, command.arguments.Flag("ordered", true) || command.transaction != nullptr);
  command.arguments.Ignore({"bypassDocumentValidation", "bypassEmptyTsReplacement"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  if (std::ranges::any_of(statements, MayInsertLongId)) TERRANE_CO_RETURN_IF_ERROR(co_await DropIdIndex(command));
  TERRANE_CO_RETURN_IF_ERROR(co_await RunWrites(command, statements, &tally));
  if (command.transaction != nullptr && tally.stopped()) command.transaction->Fail(tally.first_error());
  tally.AppendTo(command.name == "update", &command.reply);
  co_return absl::OkStatus();
}

absl::Status ReadFindAndModify(Command& command, v1::FindAndModifyRequest* request) {
  Arguments& arguments = command.arguments;
  command.ReadCollection();
  Variables variables(command.variables, &arguments);
  request->set_collection(command.collection);
  const document::Collation collation = ReadCollation(arguments);
  request->set_filter(collation.InFilter(variables.InFilter(arguments.Document("query"))));
  request->set_projection(variables.InProjection(arguments.Document("fields")));
  request->set_sort(ReadSort(arguments));
  request->set_return_new(arguments.Flag("new"));
  request->set_upsert(arguments.Flag("upsert"));
  request->set_durable(command.durable);
  command.SetRetry(0, request);
  const bool removes = arguments.Flag("remove");
  if (removes == arguments.Any("update").has_value() || (removes && (request->upsert() || request->return_new()))) {
    return Error(Code::kFailedToParse, "findAndModify needs either update, or remove: true without new and upsert");
  }
  if (removes) {
    request->set_remove(true);
  } else {
    Change change = ReadChange(arguments, "update", variables);
    *(change.replaces ? request->mutable_replacement() : request->mutable_update()) = std::move(change.bson);
  }
  *request->mutable_search() = ReadSearchOptions(arguments);
  arguments.Ignore({"bypassDocumentValidation"});
  RefuseComparisons(collation, arguments, {"update", "arrayFilters", "fields"});
  return arguments.Finish();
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
  if (request.upsert() &&
      (HasLongId(request.filter()) || HasLongId(request.update()) || HasLongId(request.replacement())))
    TERRANE_CO_RETURN_IF_ERROR(co_await DropIdIndex(command));
  const IfMissing if_missing = request.upsert() ? IfMissing::kCreate : IfMissing::kFail;
  absl::Status status;
  std::shared_ptr<const proxy::OpenCollection> collection;
  do {
    status = co_await Open(command, if_missing, &collection);
    if (!status.ok()) break;
    if (!request.upsert()) TERRANE_CO_RETURN_IF_ERROR(CheckRepeatable(command, *collection, request.filter()));
    status = co_await command.Call(&proxy::DocumentHandlers::FindAndModify, request, &response);
  } while (HasGone(command, *collection, status));
  if (IsMissingCollection(status) && !request.upsert()) status = CheckChange(request.filter(), request.update());
  TERRANE_CO_RETURN_IF_ERROR(status);

  const bool upserted = !response.upserted_id().empty();
  Builder outcome = Object("n", upserted || response.matched() + response.deleted() > 0 ? 1 : 0);
  if (!request.remove()) outcome.Append("updatedExisting", response.matched() > 0);
  if (upserted) outcome.Append("upserted", FirstField(response.upserted_id()).value);
  command.reply.Append("lastErrorObject", outcome);
  command.reply.Append("value", response.found() ? ValueView(Type::kDocument, response.document()) : ValueView());
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
