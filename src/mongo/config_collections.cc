#include "mongo/config_collections.h"

#include <map>

#include "absl/strings/str_join.h"
#include "document/bytes.h"
#include "mongo/admin.h"
#include "mongo/chunk_bounds.h"
#include "mongo/versions.h"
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
    if (collection == nullptr || move.fold() != 0 || (!done && move.stage() != v1::Migration::ABORTED)) continue;
    Builder details =
        Object("from", move.source()).Append("to", move.target()).Append("note", done ? "success" : "aborted");
    if (!done) details.Append("errmsg", move.reason());
    Builder entry = Object("_id", static_cast<int64_t>(move.id())).Append("time", Value::Date(move.finished_ms()));
    documents->push_back(
        entry.Append("what", "moveChunk.from").Append("ns", collection->name).Append("details", details).Finish());
  }
  co_return absl::OkStatus();
}

void ReadShards(const routing::ChunkMap& map, Documents* documents) {
  for (const auto& [name, shard] : map.shards()) {
    documents->push_back(Object("_id", name)
                             .Append("host", StrCat(name, "/", absl::StrJoin(shard.replicas, ",")))
                             .Append("state", 1)
                             .Finish());
  }
}

// The primary shard of a database is one with an unsharded collection, if there is any.
void ReadDatabases(const routing::ChunkMap& map, Documents* documents) {
  std::map<std::string, std::string> primaries;
  for (const std::string& name : map.CollectionNames()) {
    const routing::CollectionRoutes& collection = *map.FindCollection(name);
    const routing::ChunkRoute* first = map.Find(collection.id, "");
    std::string& primary = primaries[std::string(DatabaseOf(name))];
    if (first != nullptr && (primary.empty() || collection.unsharded)) primary = first->shard;
  }
  for (const auto& [name, primary] : primaries)
    documents->push_back(Object("_id", name).Append("primary", primary).Finish());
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
  if (wanted == "config.shards") ReadShards(map, documents);
  if (wanted == "config.databases") ReadDatabases(map, documents);
  for (const std::string& name : map.CollectionNames()) {
    const routing::CollectionRoutes& collection = *map.FindCollection(name);
    if (collection.unsharded) continue;
    if (wanted == "config.chunks") TERRANE_RETURN_IF_ERROR(ReadChunks(map, collection, documents));
    if (wanted != "config.collections") continue;
    Builder entry =
        Object("_id", name).Append("uuid", proxy::UuidOf(collection.id)).AppendDocument("key", collection.shard_key);
    // Tools look for the chunks by `uuid` if there is a timestamp.
    entry.Append("timestamp", Value::Timestamp(static_cast<uint32_t>(collection.epoch), 0));
    documents->push_back(entry.Append("unique", false).Append("noBalance", false).Finish());
  }
  return absl::OkStatus();
}

}  // namespace

Task ReadBalancerSwitch(Command& command, bool* on) {
  v1::ListSettingsRequest request;
  v1::ListSettingsResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  const auto setting = response.settings().find(kBalancerSwitch);
  *on = setting != response.settings().end() && setting->second == "on";
  co_return absl::OkStatus();
}

Task ReadConfig(Command& command, Documents* documents) {
  if (command.collection == "config.settings") {
    bool on = false;
    TERRANE_CO_RETURN_IF_ERROR(co_await ReadBalancerSwitch(command, &on));
    documents->push_back(Object("_id", "balancer").Append("stopped", !on).Append("mode", on ? "full" : "off").Finish());
    documents->push_back(Object("_id", "autosplit").Append("enabled", on).Finish());
    co_return absl::OkStatus();
  }
  if (command.collection == "config.version" || command.collection == "config.mongos")
    co_return co_await ReadFromStatus(command, documents);
  const std::shared_ptr<const routing::ChunkMap> map = command.shared.proxy.routes->Get();
  if (command.collection == "config.changelog") co_return co_await ReadEndedMoves(command, *map, documents);
  const std::function<absl::Status()> read = [&] { return ReadFromRoutes(command.collection, *map, documents); };
  co_return co_await command.OnWorker(read);
}

}  // namespace terrane::mongo
