// The commands of mongosh's `sh`. They split and move the real chunks.
#include "mongo/admin.h"
#include "mongo/chunk_bounds.h"
#include "mongo/collection_kinds.h"
#include "mongo/commands.h"
#include "mongo/config_collections.h"
#include "mongo/id_index.h"
#include "mongo/index_specs.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {
namespace {

// These commands have the full name of the collection as their value.
void ReadFullName(Command& command) {
  command.collection = command.arguments.Text(command.name);
  command.arguments.Fail(CheckNamespace(command.collection));
}

Task OpenWithNewRoutes(Command& command, std::shared_ptr<const proxy::OpenCollection>* collection) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  co_return co_await Open(command, IfMissing::kFail, collection);
}

// An encoded key in the chunk that `find` or `bounds` names.
absl::StatusOr<std::string> KeyInChunk(Command& command, const proxy::OpenCollection& collection) {
  const std::string_view find = command.arguments.Document("find");
  const std::vector<std::string_view> bounds = command.arguments.DocumentList("bounds");
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  if (bounds.size() != (find.empty() ? 2 : 0))
    return Error(Code::kBadValue, command.name, " needs either find, or bounds: [min, max]");
  if (!find.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, document::Filter::Parse(find));
    if (auto key = collection.pattern.FilterTargets(filter).shard_key) return *std::move(key);
    return Error(Code::kShardKeyNotFound, "find must have a value for each field of the shard key ",
                 collection.pattern.ToString());
  }
  TERRANE_ASSIGN_OR_RETURN(std::string min, ReadBound(collection.pattern, bounds[0]));
  const auto map = command.shared.proxy.routes->Get();
  const routing::ChunkRoute* route = map->Find(collection.id, min);
  if (route != nullptr && route->range.min == min &&
      SameKey(ShowBound(collection.pattern, route->range.max), bounds[1]))
    return min;
  return Error(Code::kBadValue, "no chunk has these bounds; config.chunks lists them");
}

absl::Status CheckSharded(const Command& command, const proxy::OpenCollection& collection) {
  if (!collection.unsharded) return absl::OkStatus();
  return Error(Code::kNamespaceNotSharded, command.collection,
               " is not sharded; use shardCollection or moveCollection");
}

// Ends when the move has ended, so that the chunk is free for the next one.
Task Move(Command& command, CollectionId collection, const std::string& key, std::string_view to) {
  const auto map = command.shared.proxy.routes->Get();
  if (const routing::ChunkRoute* route = map->Find(collection, key); route != nullptr && route->shard == to)
    co_return absl::OkStatus();
  v1::MoveChunkRequest request;
  v1::MoveChunkResponse begun;
  request.set_collection(command.collection);
  request.set_key(key);
  request.set_target(std::string(to));
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &begun));
  v1::ShowMigrationRequest show;
  v1::ShowMigrationResponse shown;
  show.set_id(begun.migration().id());
  while (shown.migration().stage() != v1::Migration::DONE) {
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, show, &shown));
    if (shown.migration().stage() == v1::Migration::ABORTED) {
      co_return Error(Code::kOperationFailed, "move ", show.id(), " was aborted: ", shown.migration().reason());
    }
  }
  command.reply.Append("millis", Narrow((Clock::System()->Now() - command.began) / std::chrono::milliseconds(1)));
  command.reply.Append("move", Narrow(static_cast<int64_t>(show.id())));
  co_return absl::OkStatus();
}

// Waits until the resharding has ended. It fails unless it ends as `cancels` says.
Task AwaitResharding(Command& command, v1::ReshardingStatus shown, bool cancels) {
  v1::ShowReshardingRequest show;
  show.set_name(command.collection);
  const v1::Resharding begun = shown.resharding();
  while (shown.has_resharding() && shown.resharding().id() == begun.id()) {
    const v1::Resharding::Stage stage = shown.resharding().stage();
    if (stage == v1::Resharding::KEEPING_OLD || stage == v1::Resharding::DONE)
      co_return co_await RefreshRoutes(command);
    if (stage == v1::Resharding::CANCELLED) {
      if (cancels) co_return absl::OkStatus();
      co_return Error(Code::kOperationFailed, command.collection, " was not resharded: ", shown.resharding().reason());
    }
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, show, &shown));
  }
  if (begun.id() == 0) co_return absl::OkStatus();  // it has this key already
  co_return Error(Code::kOperationFailed, command.collection, " was dropped or resharded again meanwhile");
}

Task Reshard(Command& command, const v1::CreateCollectionRequest& wanted) {
  v1::ReshardRequest request;
  v1::ReshardingStatus begun;
  request.set_name(wanted.name());
  request.set_shard_key(wanted.shard_key());
  request.set_chunks(wanted.chunks());
  request.set_allow_missing_key(command.shared.proxy.routes->Get()->feature_level() >= kOptionsLevel);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &begun));
  co_return co_await AwaitResharding(command, begun, /*cancels=*/false);
}

Task CreateOrShard(Command& command, v1::CreateCollectionRequest& create) {
  v1::CreateCollectionResponse response;
  const absl::Status created = co_await ChangeCollections(command, create, &response);
  if (!absl::IsAlreadyExists(created)) co_return created;
  v1::ShardCollectionRequest shard;
  shard.set_name(create.name());
  shard.set_shard_key(create.shard_key());
  shard.set_chunks(create.chunks());
  const absl::Status sharded = co_await ChangeCollections(command, shard, &response);
  if (!absl::IsFailedPrecondition(sharded) && !absl::IsAborted(sharded)) co_return sharded;
  // It has documents or indexes.
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  TERRANE_CO_RETURN_IF_ERROR(co_await Open(command, IfMissing::kFail, &collection));
  if (!collection->unsharded) co_return sharded;
  co_return co_await Reshard(command, create);
}

// A collection that exists must be this time series, or be empty.
Task ShardTimeSeries(Command& command, v1::CreateCollectionRequest& create, const v1::CollectionOptions& kind) {
  TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, "a time series"));
  v1::CreateCollectionResponse created;
  const absl::Status creation = co_await CallAdmin(command, create, &created);
  if (!creation.ok() && !absl::IsAlreadyExists(creation)) co_return creation;
  v1::ConfigureCollectionRequest request;
  v1::ConfigureCollectionResponse response;
  request.set_name(command.collection);
  request.set_meta_index(true);
  *request.mutable_options() = kind;
  TERRANE_CO_RETURN_IF_ERROR(co_await ChangeCollections(command, request, &response));
  if (creation.ok()) co_return absl::OkStatus();
  co_return co_await CreateOrShard(command, create);
}

bool IsKnownAsSharded(const Command& command) {
  const auto map = command.shared.proxy.routes->Get();
  const auto* const routes = map->FindCollection(command.collection);
  return routes != nullptr && !routes->unsharded;
}

// The arguments that shardCollection and reshardCollection share.
v1::CreateCollectionRequest ReadNewKey(Command& command) {
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  arguments.Fail(CheckNewName(command.collection));
  arguments.Require("key");
  v1::CreateCollectionRequest create;
  create.set_name(command.collection);
  create.set_shard_key(std::string(arguments.Document("key")));
  create.set_chunks(
      static_cast<int32_t>(std::min<int64_t>(arguments.Count("numInitialChunks").value_or(0), INT32_MAX)));
  if (create.shard_key().empty())
    arguments.Fail(Error(Code::kBadValue, "field '", command.name, ".key' needs at least one field"));
  if (arguments.Flag("unique")) {
    arguments.Fail(Error(Code::kNotImplemented, "option 'unique' of ", command.name,
                         " is not supported; create a unique index afterwards"));
  }
  arguments.RefuseCollation();
  return create;
}

}  // namespace

Task ReshardCollection(Command& command) {
  const v1::CreateCollectionRequest wanted = ReadNewKey(command);
  command.arguments.Refuse({"zones", "shardDistribution", "forceRedistribution"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await Reshard(command, wanted));
  co_return co_await FitIdIndex(command);
}

Task AbortReshardCollection(Command& command) {
  ReadFullName(command);
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::SteerReshardingRequest request;
  v1::ReshardingStatus cancelled;
  request.set_name(command.collection);
  request.set_wish(v1::CANCEL_RESHARDING);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &cancelled));
  co_return co_await AwaitResharding(command, cancelled, /*cancels=*/true);
}

Task ShardCollection(Command& command) {
  v1::CreateCollectionRequest create = ReadNewKey(command);
  v1::CollectionOptions kind;
  ReadTimeSeries(command.arguments, &kind);
  command.arguments.Refuse({"presplitHashedZones"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  command.reply.Append("collectionsharded", command.collection);
  // Applications repeat this command when they start. That must not wait for the index of a large collection.
  const bool is_repeated = IsKnownAsSharded(command);
  Task sharding = kind.has_time_series() ? ShardTimeSeries(command, create, kind) : CreateOrShard(command, create);
  TERRANE_CO_RETURN_IF_ERROR(co_await std::move(sharding));
  co_return co_await FitIdIndex(command, /*waits=*/!is_repeated);
}

Task Split(Command& command) {
  ReadFullName(command);
  const std::string_view middle = command.arguments.Document("middle");
  if (middle.empty()) command.arguments.Ignore({"find", "bounds"});  // KeyInChunk reads them
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  TERRANE_CO_RETURN_IF_ERROR(CheckSharded(command, *collection));
  const absl::StatusOr<std::string> key =
      middle.empty() ? KeyInChunk(command, *collection) : ReadBound(collection->pattern, middle);
  if (!key.ok()) co_return key.status();
  if (!middle.empty() && key->empty())
    co_return Error(Code::kBadValue, "middle is the least key, where a chunk begins already");
  v1::SplitChunkRequest request;
  v1::SplitChunkResponse response;
  request.set_collection(command.collection);
  request.set_key(*key);
  if (!middle.empty()) request.set_at(*key);
  co_return co_await CallAdmin(command, request, &response);
}

Task MoveChunk(Command& command) {
  ReadFullName(command);
  command.arguments.Require("to");
  const std::string_view to = command.arguments.Text("to");
  command.arguments.Ignore({"find", "bounds"});  // KeyInChunk reads them
  command.arguments.Ignore({"_secondaryThrottle", "_waitForDelete", "forceJumbo"});
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  TERRANE_CO_RETURN_IF_ERROR(CheckSharded(command, *collection));
  const absl::StatusOr<std::string> key = KeyInChunk(command, *collection);
  if (!key.ok()) co_return key.status();
  co_return co_await Move(command, collection->id, *key, to);
}

Task MoveCollection(Command& command) {
  ReadFullName(command);
  command.arguments.Require("toShard");
  const std::string_view to = command.arguments.Text("toShard");
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, &collection));
  if (!collection->unsharded)
    co_return Error(Code::kIllegalOperation, command.collection, " is sharded; move its chunks with moveChunk");
  const std::string least_key;
  const auto map = command.shared.proxy.routes->Get();
  const routing::ChunkRoute* const route = map->Find(collection->id, least_key);
  if (route == nullptr || route->shard != to) co_return co_await Move(command, collection->id, least_key, to);
  // A move would have pinned it. Without a pin, the balancer lets it follow the other collections of its database.
  v1::PinChunkRequest pin;
  v1::PinChunkResponse pinned;
  pin.set_collection(command.collection);
  pin.set_pinned(true);
  const absl::Status status = co_await CallAdmin(command, pin, &pinned);
  const bool has_no_balancer = absl::IsFailedPrecondition(status) || absl::IsUnimplemented(status);
  co_return has_no_balancer ? absl::OkStatus() : status;
}

Task ListShards(Command& command) {
  command.collection = "config.shards";
  Documents documents;
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadConfig(command, &documents));
  ArrayBuilder shards;
  for (const std::string& shard : documents) shards.AddDocument(shard);
  command.reply.Append("shards", shards);
  co_return absl::OkStatus();
}

// Every database can have sharded collections.
absl::Status EnableSharding(Command& command) {
  command.arguments.Refuse({"primaryShard"});
  return command.arguments.Finish();
}

Task BalancerStatus(Command& command) {
  bool on = false;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadBalancerSwitch(command, &on));
  command.reply.Append("mode", on ? "full" : "off")
      .Append("inBalancerRound", false)
      .Append("numBalancerRounds", int64_t{0});
  co_return absl::OkStatus();
}

Task SwitchBalancer(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::SetSettingRequest request;
  v1::SetSettingResponse response;
  request.set_name(kBalancerSwitch);
  request.set_value(command.name == "balancerStart" ? "on" : "off");
  co_return co_await CallAdmin(command, request, &response);
}

}  // namespace terrane::mongo
