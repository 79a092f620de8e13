// shardCollection, reshardCollection and refineCollectionShardKey.
#include <algorithm>

#include "cluster/routing/expected_zones.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/catalog/id_index.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/sharding/shared_steps.h"
#include "proxy/mongo/sharding/zones.h"

namespace terrane::mongo {
namespace {

absl::StatusOr<document::ShardKeyPattern> ReadNewKey(Command& command) {
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  arguments.Fail(CheckNewName(command.collection));
  arguments.Require("key");
  const std::string_view key = arguments.Document("key");
  TERRANE_RETURN_IF_ERROR(arguments.status());
  if (key.empty()) return Error(Code::kBadValue, "field '", command.name, ".key' needs at least one field");
  return document::ShardKeyPattern::Parse(key);
}

int32_t ReadInitialChunks(Arguments& arguments) {
  return static_cast<int32_t>(std::min<int64_t>(arguments.Count("numInitialChunks").value_or(0), INT32_MAX));
}

absl::Status AddZones(const document::ShardKeyPattern& pattern, std::string_view array, v1::ReshardRequest* request) {
  TERRANE_ASSIGN_OR_RETURN(const ZoneRanges ranges, ReadZoneRanges(array));
  for (const ZoneRange& range : ranges) {
    const absl::StatusOr<v1::Zone> zone = EncodeZone(pattern, range);
    if (!zone.ok()) return WithCode(zone.status(), Code::kInvalidOptions);
    *request->add_zones() = *zone;
  }
  return absl::OkStatus();
}

// Each element is {shard}, or each is {shard, min, max}. The chunks go to the shards of a request in turn.
absl::Status AddDistribution(const document::ShardKeyPattern& pattern, const std::vector<std::string_view>& elements,
                             v1::ReshardRequest* request) {
  std::vector<std::pair<KeyRange, std::string>> parts;
  bool has_ranges = false;
  for (const std::string_view element : elements) {
    Arguments fields("reshardCollection.shardDistribution", element);
    fields.Require("shard");
    const std::string_view shard = fields.Text("shard"), min = fields.Document("min"), max = fields.Document("max");
    TERRANE_RETURN_IF_ERROR(fields.Finish());
    TERRANE_ASSIGN_OR_RETURN(const KeyRange range, ReadKeyRange(pattern, min, max));
    parts.emplace_back(range, shard);
    has_ranges = has_ranges || range != KeyRange();
  }
  if (has_ranges && !request->zones().empty())
    return Error(Code::kNotImplemented, "ranges in shardDistribution are not supported together with zones");
  std::ranges::sort(parts, {}, [](const auto& part) { return part.first.min; });
  KeyRange covered{"", ""};
  bool has_no_gap = true;
  for (const auto& [range, shard] : parts) {
    request->add_shards(shard);
    if (!range.min.empty()) request->add_split_points(range.min);
    has_no_gap = has_no_gap && covered.max == range.min;
    covered.max = range.max;
  }
  if (!has_ranges || (has_no_gap && !covered.max)) return absl::OkStatus();
  return Error(Code::kBadValue, "the ranges of shardDistribution must cover each key once, from MinKey to MaxKey");
}

// Only a resharding puts the first chunks into their zones.
Task ShardIntoZones(Command& command, const v1::Collection& record, v1::ReshardRequest& request) {
  TERRANE_CO_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(request.shard_key()));
  TERRANE_CO_RETURN_IF_ERROR(AddZones(pattern, record.balancing().planned_zones(), &request));
  request.set_kind(v1::REDISTRIBUTE);
  TERRANE_CO_RETURN_IF_ERROR(co_await RunResharding(command, request));
  v1::BalancingOptions options;
  options.set_planned_zones("");
  co_return co_await ConfigureBalancing(command, command.collection, options);
}

// The error is routing::ZonesHaveChanged if it must begin again.
Task ShardExisting(Command& command, const v1::CreateCollectionRequest& create) {
  v1::CreateCollectionResponse response;
  v1::ReshardRequest reshard;
  reshard.set_shard_key(create.shard_key());
  reshard.set_chunks(create.chunks());
  v1::Collection record;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command, &record));
  *reshard.mutable_expected_zones() = routing::ExpectedZonesOf(record);
  if (LooksUnsharded(record) && !record.balancing().planned_zones().empty())
    co_return co_await ShardIntoZones(command, record, reshard);
  // Drivers differ in the types of numbers.
  if (!LooksUnsharded(record) && record.state() == v1::Collection::READY &&
      SameKey(record.shard_key(), create.shard_key()))
    co_return co_await RefreshRoutes(command);
  v1::ShardCollectionRequest shard;
  shard.set_name(create.name());
  shard.set_shard_key(create.shard_key());
  shard.set_chunks(create.chunks());
  *shard.mutable_expected_zones() = reshard.expected_zones();
  const absl::Status sharded = co_await ChangeCollections(command, shard, &response);
  if (routing::IsChangeOfZones(sharded)) co_return sharded;
  if (!absl::IsFailedPrecondition(sharded) && !absl::IsAborted(sharded)) co_return sharded;
  // It has documents or indexes.
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  if (IsKnownAsSharded(command)) co_return sharded;
  co_return co_await RunResharding(command, reshard);
}

Task CreateOrShard(Command& command, v1::CreateCollectionRequest& create) {
  v1::CreateCollectionResponse response;
  const absl::Status created = co_await ChangeCollections(command, create, &response);
  if (!absl::IsAlreadyExists(created)) co_return created;
  while (true) {
    const absl::Status sharded = co_await ShardExisting(command, create);
    if (!routing::IsChangeOfZones(sharded)) co_return sharded;
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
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

Task MakeKeyUnique(Command& command, const std::string& key) {
  if (SameKey(key, IdIndex().key())) co_return absl::OkStatus();
  std::vector<v1::Index> present;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchIndexes(command, &present));
  v1::Index wanted = IndexOnKey(key);
  wanted.set_unique(true);
  wanted.set_collation(Object("locale", "simple").Finish());
  const std::string usual_name = wanted.name();
  for (const v1::Index& index : present) {
    if (MakesKeyUnique(index, key)) co_return absl::OkStatus();
    if (index.name() == usual_name && index.state() == v1::Index::READY) wanted.set_name(usual_name + "_unique");
  }
  co_return co_await BuildIndex(command, wanted);
}

// Afterwards the chunks can be split.
Task FitIndexesToKey(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await FitIdIndex(command));
  v1::ListIndexesRequest request;
  v1::ListIndexesResponse response;
  request.set_collection(command.collection);
  while (true) {
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
    if (std::ranges::none_of(response.indexes(), IsBecomingGlobal, &v1::IndexInfo::index)) co_return absl::OkStatus();
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
}

}  // namespace

Task ShardCollection(Command& command) {
  Arguments& arguments = command.arguments;
  TERRANE_CO_ASSIGN_OR_RETURN(const auto pattern, ReadNewKey(command));
  v1::CreateCollectionRequest create;
  create.set_name(command.collection);
  create.set_shard_key(pattern.spec());
  create.set_chunks(ReadInitialChunks(arguments));
  v1::CollectionOptions kind;
  ReadTimeSeries(arguments, &kind);
  const bool is_unique = arguments.Flag("unique");
  if (is_unique && (pattern.hashed_field() || kind.has_time_series()))
    arguments.Fail(Error(Code::kInvalidOptions,
                         "option 'unique' is not for a hashed key or a time series; create a unique index instead"));
  arguments.RefuseCollation();
  arguments.Refuse({"presplitHashedZones"});
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  command.reply.Append("collectionsharded", command.collection);
  // Applications repeat this command when they start. That must not wait for the index of a large collection.
  const bool is_repeated = IsKnownAsSharded(command);
  if (is_unique && !is_repeated) {  // so a collection with duplicates stays unsharded
    const absl::Status status = co_await MakeKeyUnique(command, pattern.spec());
    if (!status.ok() && !IsMissingCollection(status)) co_return status;
  }
  Task sharding = kind.has_time_series() ? ShardTimeSeries(command, create, kind) : CreateOrShard(command, create);
  TERRANE_CO_RETURN_IF_ERROR(co_await std::move(sharding));
  if (is_unique) TERRANE_CO_RETURN_IF_ERROR(co_await MakeKeyUnique(command, pattern.spec()));
  if (is_repeated) co_return co_await FitIdIndex(command, /*waits=*/false);
  co_return co_await FitIndexesToKey(command);
}

Task ReshardCollection(Command& command) {
  Arguments& arguments = command.arguments;
  TERRANE_CO_ASSIGN_OR_RETURN(const auto pattern, ReadNewKey(command));
  v1::ReshardRequest request;
  request.set_shard_key(pattern.spec());
  request.set_chunks(ReadInitialChunks(arguments));
  if (arguments.Flag("unique"))
    arguments.Fail(Error(Code::kBadValue, "option 'unique' of reshardCollection must be false; create a unique index"));
  arguments.RefuseCollation();
  arguments.Fail(AddZones(pattern, arguments.Array("zones"), &request));
  arguments.Fail(AddDistribution(pattern, arguments.DocumentList("shardDistribution"), &request));
  if (arguments.Flag("forceRedistribution") || !request.zones().empty() || !request.shards().empty())
    request.set_kind(v1::REDISTRIBUTE);
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  if (arguments.Array("zones") == kEmptyDocument || !request.split_points().empty()) {
    v1::Collection record;
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command, &record));
    if (!record.zones().empty())
      co_return Error(Code::kIllegalOperation, command.collection,
                      " has zones; remove them first with updateZoneKeyRange");
  }
  TERRANE_CO_RETURN_IF_ERROR(co_await RunResharding(command, request));
  co_return co_await FitIndexesToKey(command);
}

Task AbortReshardCollection(Command& command) {
  ReadFullName(command);
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  co_return co_await CancelResharding(command);
}

Task RefineCollectionShardKey(Command& command) {
  TERRANE_CO_ASSIGN_OR_RETURN(const auto pattern, ReadNewKey(command));
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  if (SameKey(pattern.spec(), collection->pattern.spec())) co_return absl::OkStatus();
  if (!pattern.BeginsWith(collection->pattern))
    co_return Error(Code::kInvalidOptions, "key ", pattern.ToString(), " does not begin with the shard key ",
                    collection->pattern.ToString(), "; use reshardCollection");
  v1::ReshardRequest request;
  request.set_kind(v1::REFINE);
  request.set_shard_key(pattern.spec());
  TERRANE_CO_RETURN_IF_ERROR(co_await RunResharding(command, request));
  co_return co_await FitIndexesToKey(command);
}

}  // namespace terrane::mongo
