// The commands that place unsharded collections: moveCollection, unshardCollection, movePrimary and enableSharding.
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/sharding/shared_steps.h"

namespace terrane::mongo {
namespace {

Task MoveUnsharded(Command& command, CollectionId collection, std::string_view to, uint64_t* move) {
  const std::string least_key;
  TERRANE_CO_RETURN_IF_ERROR(co_await MoveChunkTo(command, collection, least_key, to, move));
  if (*move != 0) co_return absl::OkStatus();
  // A move would have pinned it. Without a pin, the balancer lets it follow the other collections of its database.
  const absl::Status status = co_await SetPin(command, least_key, /*pinned=*/true);
  const bool has_no_balancer = absl::IsFailedPrecondition(status) || absl::IsUnimplemented(status);
  co_return has_no_balancer ? absl::OkStatus() : status;
}

// Leaves the collection unsharded. `to` may be empty.
Task GatherOnShard(Command& command, const proxy::OpenCollection& collection, std::string_view to) {
  if (!collection.unsharded) {
    v1::ReshardRequest request;
    request.set_kind(v1::UNSHARD);
    if (!to.empty()) request.add_shards(std::string(to));
    co_return co_await RunResharding(command, request);
  }
  uint64_t move = 0;
  if (!to.empty()) TERRANE_CO_RETURN_IF_ERROR(co_await MoveUnsharded(command, collection.id, to, &move));
  TellOfMove(command, move);
  co_return absl::OkStatus();
}

absl::Status RefuseSharded(const Command& command, const proxy::OpenCollection& collection) {
  if (collection.looks_unsharded()) return absl::OkStatus();
  return Error(Code::kIllegalOperation, command.collection, " is sharded; move its chunks with moveChunk");
}

Task AbortGathering(Command& command, const proxy::OpenCollection& collection) {
  if (!collection.unsharded) {
    v1::Collection record;
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command, &record));
    if (record.resharding().kind() == v1::UNSHARD) co_return co_await CancelResharding(command);
  } else {
    v1::ListChunksRequest list;
    v1::ListChunksResponse listed;
    list.set_collection(command.collection);
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, list, &listed));
    if (listed.chunks_size() == 1 && listed.chunks(0).chunk().migration_id() != 0) {
      v1::AbortMigrationRequest request;
      v1::AbortMigrationResponse response;
      request.set_id(listed.chunks(0).chunk().migration_id());
      TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
      co_return co_await AwaitMove(command, request.id(), /*aborts=*/true);
    }
  }
  co_return Error(Code::kIllegalOperation, command.collection, " is not being moved or unsharded");
}

}  // namespace

Task MoveCollection(Command& command) {
  ReadFullName(command);
  command.arguments.Require("toShard");
  const std::string_view to = command.arguments.Text("toShard");
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  TERRANE_CO_RETURN_IF_ERROR(RefuseSharded(command, *collection));
  TERRANE_CO_RETURN_IF_ERROR(CheckKnownShard(command, to));
  co_return co_await GatherOnShard(command, *collection, to);
}

Task UnshardCollection(Command& command) {
  ReadFullName(command);
  const std::string_view to = command.arguments.Text("toShard");
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  TERRANE_CO_RETURN_IF_ERROR(RefuseView(command));
  if (command.arguments.Any("toShard")) TERRANE_CO_RETURN_IF_ERROR(CheckKnownShard(command, to));
  // Drivers cannot tell whether it is spread yet, so both cases end alike.
  if (collection->unsharded) {
    v1::BalancingOptions options;
    options.set_never_spread(true);
    TERRANE_CO_RETURN_IF_ERROR(co_await ConfigureBalancing(command, command.collection, options));
    TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  }
  co_return co_await GatherOnShard(command, *collection, to);
}

Task AbortMoveOrUnshard(Command& command) {
  ReadFullName(command);
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  if (command.name == "abortMoveCollection") TERRANE_CO_RETURN_IF_ERROR(RefuseSharded(command, *collection));
  co_return co_await AbortGathering(command, *collection);
}

Task MovePrimary(Command& command) {
  const std::string database(command.arguments.Text(command.name));
  command.arguments.Require("to");
  const std::string_view to = command.arguments.Text("to");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  TERRANE_CO_RETURN_IF_ERROR(CheckKnownShard(command, to));
  const auto map = command.shared.proxy.routes->Get();
  const std::string primary = PrimaryShards(*map)[database];
  if (primary.empty()) co_return Error(Code::kNamespaceNotFound, "there is no database '", database, "'");
  const std::vector<std::string> names = map->CollectionNames(database);
  for (const std::string& name : names) {
    const routing::CollectionRoutes& routes = *map->FindCollection(name);
    if (!routes.unsharded) continue;
    command.collection = name;
    uint64_t move = 0;
    const absl::Status status = co_await MoveUnsharded(command, routes.id, to, &move);
    if (!status.ok() && !IsMissingCollection(status)) co_return status;
  }
  if (!command.collection.empty() || primary == to) co_return absl::OkStatus();
  co_return Error(Code::kIllegalOperation, "all collections of ", database,
                  " are sharded or spread, so it has no primary shard to move");
}

// Every database can have sharded collections.
Task EnableSharding(Command& command) {
  const std::string_view wanted = command.arguments.Text("primaryShard");
  if (wanted.empty()) co_return command.arguments.Finish();
  const std::string database(command.arguments.Text(command.name));
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  TERRANE_CO_RETURN_IF_ERROR(CheckKnownShard(command, wanted));
  const auto map = command.shared.proxy.routes->Get();
  const std::string primary = PrimaryShards(*map)[database];
  if (primary == wanted || map->shards().size() == 1) co_return absl::OkStatus();
  if (!primary.empty())
    co_return Error(Code::kNamespaceExists, "database ", database, " is on ", primary, " already; use movePrimary");
  co_return Error(
      Code::kNotImplemented,
      "option 'primaryShard' is not supported for a database without collections; create one, and use movePrimary");
}

}  // namespace terrane::mongo
