// drop, dropDatabase, renameCollection and listCollections.
#include "document/collection_kind.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/catalog/uncommitted.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/server/replica_set.h"
#include "proxy/mongo/server/system_collections.h"
#include "proxy/mongo/sharding/config_collections.h"
#include "proxy/mongo/sharding/config_writes.h"

namespace terrane::mongo {
namespace {

std::string_view TypeOfCollection(const v1::CollectionOptions& options) {
  if (options.has_view_on()) return "view";
  return options.has_time_series() ? "timeseries" : "collection";
}

}  // namespace

Task Drop(Command& command) {
  command.ReadCollection();
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  if (ShowsCluster(command)) co_return RefuseConfigWrite(command);
  std::vector<v1::Index> indexes;
  absl::Status status = co_await FetchListedIndexes(command, &indexes);
  if (CodeOf(status) == Code::kCommandNotSupportedOnView) status = absl::OkStatus();
  v1::DropCollectionRequest request;
  v1::DropCollectionResponse response;
  request.set_name(command.collection);
  // AdminCalls refreshes the routes after a drop.
  if (status.ok()) status = co_await CallAdmin(command, request, &response);
  if (IsMissingCollection(status) && IsProfile(command.collection))
    co_return command.shared.profiler.Drop(command.request.database);
  if (IsMissingCollection(status)) co_return absl::OkStatus();
  if (!indexes.empty()) command.reply.Append("nIndexesWas", static_cast<int32_t>(indexes.size()));
  command.reply.Append("ns", command.collection);
  co_return status;
}

Task DropDatabase(Command& command) {
  const bool says_no = command.value.type() == Type::kBool ? !command.value.AsBool() : command.value.ToInt64() == 0;
  // A name might be meant for another database, or for a collection.
  const bool names_other =
      command.value.type() == Type::kString && command.value.AsString() != command.request.database;
  if (says_no || names_other || command.value.type() == Type::kNull)
    co_return Error(Code::kBadValue, "the value of dropDatabase must be 1");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const std::vector<std::string> names = command.shared.proxy.routes->Get()->CollectionNames(command.request.database);
  if (names.empty() && IsConfig(command.request.database) && ShowsShards(command)) co_return RefuseConfigWrite(command);
  for (const std::string& name : names) {
    v1::DropCollectionRequest request;
    v1::DropCollectionResponse response;
    request.set_name(name);
    request.set_ends_database(name == names.back());
    if (name == names.front()) request.mutable_followers()->Assign(names.begin() + 1, names.end());
    const absl::Status status = co_await CallAdmin(command, request, &response);
    if (!status.ok() && !IsMissingCollection(status)) co_return status;
  }
  command.reply.Append("dropped", command.request.database);
  co_return co_await RefreshRoutes(command);
}

Task RenameCollection(Command& command) {
  Arguments& arguments = command.arguments;
  v1::RenameCollectionRequest request;
  v1::RenameCollectionResponse response;
  arguments.Require("to");
  request.set_name(std::string(arguments.Text(command.name)));
  request.set_to(std::string(arguments.Text("to")));
  request.set_replace(arguments.Flag("dropTarget"));
  arguments.Ignore({"stayTemp"});
  if (request.name() == request.to())
    arguments.Fail(Error(Code::kIllegalOperation, "cannot rename a collection to itself"));
  arguments.Fail(CheckNamespace(request.name()));
  arguments.Fail(CheckNewName(request.to()));
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  co_return co_await ChangeCollections(command, request, &response);
}

Task ListCollections(Command& command) {
  Arguments& arguments = command.arguments;
  const std::string_view filter = arguments.Document("filter");
  const bool name_only = arguments.Flag("nameOnly");
  const CursorOptions options = ReadCursorOptions(command, INT64_MAX);
  access::Need need{access::action::kListCollections, command.request.database};
  // Then a user gets the names of those on which it has any action.
  if (arguments.Flag("authorizedCollections") && name_only)
    need = {access::action::kOnDatabases, need.database, "", access::Need::Kind::kSomewhere};
  TERRANE_CO_RETURN_IF_ERROR(command.Require(need));
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const auto map = command.shared.proxy.routes->Get();
  Documents listed;
  ListSystemCollections(command, need.actions, name_only, &listed);
  const std::vector<std::string> names = map->CollectionNames(command.request.database);
  for (const std::string& name : names) {
    if (!command.account().grants.Allow(access::Need::On(name, need.actions, access::Need::Kind::kOne))) continue;
    bool is_hidden = false;
    if (MayBeUncommitted(command, name)) TERRANE_CO_RETURN_IF_ERROR(co_await IsUncommitted(command, name, &is_hidden));
    if (is_hidden) continue;
    const routing::CollectionRoutes& routes = *map->FindCollection(name);
    const v1::CollectionOptions& own =
        routes.options != nullptr ? *routes.options : v1::CollectionOptions::default_instance();
    Builder entry =
        Object("name", name.substr(command.request.database.size() + 1)).Append("type", TypeOfCollection(own));
    if (!name_only) {
      Builder info = Object("readOnly", own.has_view_on());
      if (!own.has_view_on() && !own.has_time_series()) info.Append("uuid", proxy::UuidOf(routes.id));
      entry.Append("options", proxy::OptionsOf(own)).Append("info", info);
      if (!own.has_view_on() && !document::HasKind(own))
        entry.AppendDocument("idIndex", SpecOf(IdIndex(own.collation())));
    }
    listed.push_back(entry.Finish());
  }
  TERRANE_CO_RETURN_IF_ERROR(KeepMatches(FilterWithErrors(command, std::string(filter)), &listed));
  command.collection = StrCat(command.request.database, ".$cmd.listCollections");
  co_return co_await AnswerWithDocuments(command, listed, options);
}

}  // namespace terrane::mongo
