#include "proxy/mongo/sharding/config_collections.h"

#include "absl/strings/str_join.h"
#include "document/bytes.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/protocol/versions.h"
#include "proxy/mongo/sharding/balancer_documents.h"
#include "proxy/mongo/sharding/chunk_bounds.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/sharding/zones.h"
#include "proxy/schema_bson.h"

namespace terrane::mongo {
namespace {

Task ReadFromStatus(Command& command, Documents* documents) {
  v1::StatusRequest request;
  v1::StatusResponse status;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &status));
  if (command.collection == "config.version") {
    documents->push_back(Object("_id", 1).Append("clusterId", status.cluster()).Finish());
    co_return absl::OkStatus();
  }
  const Value now = Value::Date(Clock::System()->Wall().count());
  for (const v1::ProxyInfo& proxy : status.proxies()) {
    documents->push_back(
        Object("_id", proxy.endpoint()).Append("ping", now).Append("mongoVersion", kMongoVersion).Finish());
  }
  co_return absl::OkStatus();
}

Task ReadEndedMoves(Command& command, const routing::ChunkMap& map, Documents* documents) {
  v1::ListMigrationsRequest request;
  v1::ListMigrationsResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  for (const v1::Migration& move : response.migrations()) {
    const routing::CollectionRoutes* collection = map.FindCollection(CollectionId(move.collection_id()));
    const bool done = move.stage() == v1::Migration::DONE;
    if (collection == nullptr || collection->spread || map.FindCollection(collection->name) == nullptr) continue;
    if (move.fold() != 0 || (!done && move.stage() != v1::Migration::ABORTED)) continue;
    Builder details =
        Object("from", move.source()).Append("to", move.target()).Append("note", done ? "success" : "aborted");
    if (!done) details.Append("errmsg", move.reason());
    Builder entry = Object("_id", static_cast<int64_t>(move.id())).Append("time", Value::Date(move.finished_ms()));
    documents->push_back(
        entry.Append("what", "moveChunk.from").Append("ns", collection->name).Append("details", details).Finish());
  }
  co_return absl::OkStatus();
}

Task ReadShards(Command& command, Documents* documents) {
  v1::ListShardsResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchShards(command, &response));
  for (const v1::Shard& shard : response.shards()) {
    std::vector<std::string> hosts;
    for (const v1::ShardReplica& replica : shard.replicas()) hosts.push_back(replica.endpoint());
    Builder entry = Object("_id", shard.name())
                        .Append("host", StrCat(shard.name(), "/", absl::StrJoin(hosts, ",")))
                        .Append("state", 1);
    ArrayBuilder tags;
    for (const std::string& tag : shard.tags()) tags.Add(tag);
    if (tags.size() > 0) entry.Append("tags", tags);
    if (shard.has_drain()) entry.Append("draining", true);
    documents->push_back(entry.Finish());
  }
  co_return absl::OkStatus();
}

Task ReadFromRecords(Command& command, Documents* documents) {
  v1::ListCollectionsResponse records;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecords(command, "", &records));
  for (const v1::CollectionInfo& info : records.collections()) {
    const v1::Collection& record = info.collection();
    if (command.collection == "config.collections") {
      if (!LooksUnsharded(record) && record.state() == v1::Collection::READY)
        documents->push_back(CollectionDocument(record));
      continue;
    }
    TERRANE_CO_ASSIGN_OR_RETURN(const ZoneRanges ranges, ZoneRangesOf(record));
    for (const ZoneRange& range : ranges) {
      Builder tag = Object("_id", Object("ns", record.name()).AppendDocument("min", range.min));
      tag.Append("ns", record.name()).AppendDocument("min", range.min).AppendDocument("max", range.max);
      documents->push_back(tag.Append("tag", range.zone).Finish());
    }
  }
  co_return absl::OkStatus();
}

absl::Status ReadChunks(const routing::ChunkMap& map, const routing::CollectionRoutes& collection,
                        Documents* documents) {
  TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(collection.shard_key));
  for (const routing::ChunkRoute* route = map.Find(collection.id, ""); route != nullptr;
       route = route->range.max ? map.Find(collection.id, *route->range.max) : nullptr) {
    Builder chunk = Object("_id", StrCat(collection.name, "-", pattern.DescribeKey(route->range.min)))
                        .Append("uuid", proxy::UuidOf(collection.id));
    chunk.AppendDocument("min", ShowBound(pattern, route->range.min))
        .AppendDocument("max", ShowBound(pattern, route->range.max));
    chunk.Append("shard", route->shard)
        .Append("lastmod", Value::Timestamp(static_cast<uint32_t>(route->token.value()), 0));
    documents->push_back(chunk.Append("ns", collection.name).Finish());
  }
  return absl::OkStatus();
}

absl::Status ReadFromRoutes(std::string_view wanted, const routing::ChunkMap& map, Documents* documents) {
  if (wanted == "config.databases") {
    for (const auto& [name, primary] : PrimaryShards(map))
      documents->push_back(Object("_id", name).Append("primary", primary).Finish());
  }
  if (wanted != "config.chunks") return absl::OkStatus();
  for (const std::string& name : map.CollectionNames()) {
    const routing::CollectionRoutes& collection = *map.FindCollection(name);
    if (!collection.looks_unsharded()) TERRANE_RETURN_IF_ERROR(ReadChunks(map, collection, documents));
  }
  return absl::OkStatus();
}

}  // namespace

Task ReadConfig(Command& command, Documents* documents) {
  if (command.collection == "config.settings") {
    v1::ListSettingsRequest request;
    v1::ListSettingsResponse settings;
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &settings));
    *documents = SettingDocuments(settings);
    co_return absl::OkStatus();
  }
  if (command.collection == "config.shards") co_return co_await ReadShards(command, documents);
  if (command.collection == "config.collections" || command.collection == "config.tags")
    co_return co_await ReadFromRecords(command, documents);
  if (command.collection == "config.version" || command.collection == "config.mongos")
    co_return co_await ReadFromStatus(command, documents);
  const std::shared_ptr<const routing::ChunkMap> map = command.shared.proxy.routes->Get();
  if (command.collection == "config.changelog") co_return co_await ReadEndedMoves(command, *map, documents);
  const std::function<absl::Status()> read = [&] { return ReadFromRoutes(command.collection, *map, documents); };
  co_return co_await command.OnWorker(read);
}

}  // namespace terrane::mongo
