#include "proxy/mongo/sharding/layout.h"

#include "net/rpc/status.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/sharding/chunk_bounds.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {

void ReadFullName(Command& command) {
  command.collection = command.arguments.Text(command.name);
  command.arguments.Fail(CheckNamespace(command.collection));
}

Task OpenWithNewRoutes(Command& command, std::shared_ptr<const proxy::OpenCollection>* collection) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  co_return co_await Open(command, IfMissing::kFail, collection);
}

Task OpenSharded(Command& command, std::shared_ptr<const proxy::OpenCollection>* collection) {
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenWithNewRoutes(command, collection));
  if (!(*collection)->looks_unsharded()) co_return absl::OkStatus();
  co_return Error(Code::kNamespaceNotSharded, command.collection,
                  " is not sharded; use shardCollection or moveCollection");
}

bool IsKnownAsSharded(const Command& command) {
  const auto map = command.shared.proxy.routes->Get();
  const auto* const routes = map->FindCollection(command.collection);
  return routes != nullptr && !routes->looks_unsharded();
}

Task FetchRecords(Command& command, std::string_view name, v1::ListCollectionsResponse* records) {
  v1::ListCollectionsRequest request;
  request.set_database(std::string(access::DatabaseIn(name)));
  request.set_search(std::string(name));
  const std::function<absl::Status()> list = [&] {
    const frames::Call of_proxy(command.DeadlineOr(command.shared.proxy.default_deadline));
    return command.shared.proxy.admin->Run(of_proxy, command.peer.origin.address, request, records);
  };
  co_return co_await command.OnWorker(list);
}

Task FetchRecord(Command& command, v1::Collection* record) {
  v1::ListCollectionsResponse records;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecords(command, command.collection, &records));
  for (const v1::CollectionInfo& info : records.collections()) {
    if (info.collection().name() != command.collection) continue;
    *record = info.collection();
    co_return absl::OkStatus();
  }
  co_return rpc::WithReason(NotFound("there is no collection ", command.collection),
                            v1::ErrorDetail::NO_SUCH_COLLECTION);
}

Task ConfigureBalancing(Command& command, const std::string& collection, const v1::BalancingOptions& options) {
  if (options.ByteSizeLong() == 0) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, "an option for the balancing of one collection"));
  v1::ConfigureBalancingRequest request;
  v1::ConfigureBalancingResponse response;
  request.set_collection(collection);
  *request.mutable_options() = options;
  co_return co_await CallAdmin(command, request, &response);
}

Task FetchShards(Command& command, v1::ListShardsResponse* shards) {
  v1::ListShardsRequest request;
  co_return co_await CallAdmin(command, request, shards);
}

absl::Status CheckKnownShard(const Command& command, std::string_view name) {
  if (command.shared.proxy.routes->Get()->FindShard(name) != nullptr) return absl::OkStatus();
  return Error(Code::kShardNotFound, "there is no shard '", name, "'; listShards names them");
}

std::map<std::string, std::string> PrimaryShards(const routing::ChunkMap& map) {
  std::map<std::string, std::string> primaries;
  for (const std::string& name : map.CollectionNames()) {
    const routing::CollectionRoutes& collection = *map.FindCollection(name);
    const routing::ChunkRoute* first = map.Find(collection.id, "");
    std::string& primary = primaries[std::string(access::DatabaseIn(name))];
    if (first != nullptr && (primary.empty() || collection.unsharded)) primary = first->shard;
  }
  return primaries;
}

absl::StatusOr<KeyRange> ReadKeyRange(const document::ShardKeyPattern& pattern, std::string_view min,
                                      std::string_view max) {
  KeyRange range;
  if (!min.empty()) {
    TERRANE_ASSIGN_OR_RETURN(range.min, ReadBound(pattern, min));
  }
  const Field first = FirstField(max);
  if (!max.empty() && (first.value.type() != Type::kMaxKey || first.name != pattern.paths().front())) {
    TERRANE_ASSIGN_OR_RETURN(range.max, ReadBound(pattern, max));
  }
  if (range.Empty()) return Error(Code::kBadValue, "max must come after min in the order of ", pattern.ToString());
  return range;
}

std::vector<routing::ChunkRoute> KnownChunks(const Command& command, CollectionId collection, const KeyRange& range) {
  std::vector<routing::ChunkRoute> chunks;
  const auto map = command.shared.proxy.routes->Get();
  if (const routing::CollectionRoutes* const routes = map->FindCollection(collection)) {
    for (const routing::ChunkRoute* const chunk : routes->chunks.Overlapping(range)) chunks.push_back(*chunk);
  }
  return chunks;
}

}  // namespace terrane::mongo
