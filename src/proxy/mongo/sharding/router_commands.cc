// The commands that show, refresh and check the routes of a proxy.
#include <algorithm>

#include "absl/strings/str_join.h"
#include "document/bytes.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/sharding/chunk_bounds.h"
#include "proxy/mongo/sharding/layout.h"

namespace terrane::mongo {
namespace {

// One empty name stands for the whole cluster.
std::vector<std::string> CollectionsToCheck(const routing::ChunkMap& map, const std::string& place) {
  if (place.empty()) return {""};
  if (place.find('.') == std::string::npos) return map.CollectionNames(place);
  return {place};
}

}  // namespace

// Tools tell a mongos from a mongod by this command.
absl::Status IsDbGrid(Command& command) {
  if (command.shared.topology.pose() != Pose::kMongos)
    return Error(Code::kCommandNotFound, "no such command: 'isdbgrid', because this server poses as a mongod");
  const std::string& address = command.shared.address;
  command.reply.Append("isdbgrid", 1).Append("hostname", address.substr(0, address.rfind(':')));
  return absl::OkStatus();
}

// Whether the driver has connected to a shard itself.
absl::Status ShardingState(Command& command) {
  command.reply.Append("enabled", false);
  return absl::OkStatus();
}

Task FlushRouterConfig(Command& command) {
  command.reply.Append("flushed", true);
  return RefreshRoutes(command);
}

Task GetShardMap(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const auto routes = command.shared.proxy.routes->Get();
  Builder by_name, by_host, by_address;
  for (const auto& [name, shard] : routes->shards()) {
    const std::string address = StrCat(name, "/", absl::StrJoin(shard.replicas, ","));
    by_name.Append(name, address);
    by_address.Append(address, name);
    for (const std::string& host : shard.replicas) by_host.Append(host, name);
  }
  command.reply.Append("map", by_name).Append("hosts", by_host).Append("connStrings", by_address);
  co_return absl::OkStatus();
}

Task GetShardVersion(Command& command) {
  constexpr size_t kMostChunksShown = 10'000;
  command.collection = command.arguments.Text(command.name);
  const bool with_chunks = command.arguments.Flag("fullMetadata");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  if (command.collection.find('.') == std::string::npos) {
    const std::string primary = PrimaryShards(*command.shared.proxy.routes->Get())[command.collection];
    if (primary.empty()) co_return Error(Code::kNamespaceNotFound, "there is no database ", command.collection);
    command.reply.Append("primaryShard", primary);
    co_return absl::OkStatus();
  }
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await Open(command, IfMissing::kFail, &collection));
  const std::vector<routing::ChunkRoute> chunks = KnownChunks(command, collection->id);
  uint32_t version = 0;  // the greatest `lastmod` of config.chunks
  for (const routing::ChunkRoute& chunk : chunks)
    version = std::max(version, static_cast<uint32_t>(chunk.token.value()));
  std::string epoch(4, '\0');
  document::AppendBig(uint64_t{collection->id.value()}, &epoch);
  command.reply.Append("version", Value::Timestamp(version, 0)).Append("versionEpoch", Value::ObjectId(epoch));
  if (!with_chunks) co_return absl::OkStatus();
  if (chunks.size() > kMostChunksShown)
    co_return Error(Code::kBsonObjectTooLarge, "there are too many chunks for fullMetadata; read config.chunks");
  ArrayBuilder ranges;
  for (const routing::ChunkRoute& chunk : chunks) {
    ranges.Add(ArrayBuilder()
                   .AddDocument(ShowBound(collection->pattern, chunk.range.min))
                   .AddDocument(ShowBound(collection->pattern, chunk.range.max)));
  }
  command.reply.Append("chunks", ranges);
  co_return absl::OkStatus();
}

Task CheckMetadataConsistency(Command& command) {
  const std::string_view database = command.request.database;
  std::string place(database == "admin" ? "" : database);
  command.collection = StrCat(database, proxy::kWithoutCollection);
  if (command.value.type() == Type::kString) {
    command.ReadCollection();
    place = command.collection;
  }
  TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need::On(place, access::action::kCheckMetadataConsistency)));
  const CursorOptions options = ReadCursorOptions(command, INT64_MAX);
  command.arguments.Ignore({"checkIndexes"});  // no shard can be given an index of its own
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const std::vector<std::string> names = CollectionsToCheck(*command.shared.proxy.routes->Get(), place);
  Documents found;
  for (const std::string& name : names) {
    v1::CheckRequest request;
    request.set_collection(name);
    request.set_skip_documents(true);
    std::vector<std::string> findings;
    const absl::Status status = co_await ListFindings(command, request, &findings);
    if (!status.ok() && !absl::IsNotFound(status)) co_return status;
    for (const std::string& finding : findings) {
      Builder entry = Object("type", "TerraneCheckFinding").Append("description", finding);
      found.push_back(entry.Append("details", name.empty() ? Builder() : Object("namespace", name)).Finish());
    }
  }
  co_return co_await AnswerWithDocuments(command, found, options);
}

}  // namespace terrane::mongo
