// listDatabases, dbStats, collStats and compact. A database exists while it has a collection.
#include <algorithm>

#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/outages.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/server/replica_set.h"
#include "proxy/mongo/server/system_collections.h"
#include "proxy/mongo/sharding/config_collections.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/server/visible_parts.h"

namespace terrane::mongo {
namespace {

struct DatabaseSize : Size {
  int64_t collections = 0;
  int64_t views = 0;
  int64_t indexes = 0;
};

// The chunks of shards that do not answer are left out. `only` may be empty.
Task MeasureDatabases(Command& command, std::string_view only, std::map<std::string, DatabaseSize>* databases) {
  v1::ListCollectionsRequest request;
  v1::ListCollectionsResponse response;
  request.set_database(std::string(only));
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  for (const v1::CollectionInfo& info : response.collections()) {
    DatabaseSize& size = (*databases)[std::string(DatabaseOf(info.collection().name()))];
    if (info.collection().options().has_view_on()) {
      ++size.views;
      continue;
    }
    ++size.collections;
    size.indexes +=
        1 + info.collection().indexes_size() - std::ranges::count_if(info.collection().indexes(), IsIdIndex);
    if (info.collection().options().has_time_series()) size.indexes -= 2;  // drivers see neither `_id_` nor `_time_`
    if (const v1::Collection& record = info.collection(); !LooksUnsharded(record) && command.FollowsMongoDb()) {
      const std::vector<v1::Index> stored(record.indexes().begin(), record.indexes().end());
      if (UnstoredKeyIndex(record.shard_key(), stored, record.options())) ++size.indexes;
    }
    size.documents += info.documents();
    size.bytes += info.bytes();
    size.Add(info.disk_use());
  }
  co_return absl::OkStatus();
}

// Without sizes, which only the metadata service knows.
void NameKnownDatabases(const Command& command, std::map<std::string, DatabaseSize>* databases) {
  v1::ListCollectionsResponse known;
  for (const std::string& name : command.shared.proxy.routes->Get()->CollectionNames())
    known.add_collections()->mutable_collection()->set_name(name);
  if (!proxy::SeesAllCollections(command.account())) proxy::KeepVisible(command.account(), {}, &known);
  for (const v1::CollectionInfo& info : known.collections())
    databases->try_emplace(std::string(DatabaseOf(info.collection().name())));
}

// Of the disks of the shards' leaders.
Task AppendDiskSizes(Command& command, int64_t scale) {
  v1::ListShardsResponse shards;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchShards(command, &shards));
  double total = 0, unused = 0;
  for (const v1::Shard& shard : shards.shards()) {
    total += static_cast<double>(shard.statistics().disk_total_bytes()) / static_cast<double>(scale);
    unused += static_cast<double>(shard.statistics().disk_free_bytes()) / static_cast<double>(scale);
  }
  if (total > 0) command.reply.Append("fsUsedSize", total - unused).Append("fsTotalSize", total);
  co_return absl::OkStatus();
}

}  // namespace

Task ListDatabases(Command& command) {
  const std::string_view filter = command.arguments.Document("filter");
  const bool name_only = command.arguments.Flag("nameOnly");
  command.arguments.Ignore({"authorizedDatabases"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  std::map<std::string, DatabaseSize> databases;
  bool from_routes = false;
  TERRANE_CO_RETURN_IF_ERROR(co_await CheckRoutesAreEnough(command, &from_routes));
  if (from_routes) {
    NameKnownDatabases(command, &databases);
  } else {
    TERRANE_CO_RETURN_IF_ERROR(co_await MeasureDatabases(command, "", &databases));
  }
  if (!ShowsShards(command) && command.account().grants.Allow({access::action::kListDatabases})) {
    for (const char* name : {"admin", "config", "local"}) databases.try_emplace(name);
  }
  Documents entries;
  for (const auto& [name, size] : databases) {
    entries.push_back(Object("name", name).Append("sizeOnDisk", size.OnDisk()).Append("empty", false).Finish());
  }
  TERRANE_CO_RETURN_IF_ERROR(KeepMatches(FilterWithErrors(command, std::string(filter)), &entries));
  ArrayBuilder listed;
  int64_t bytes = 0;
  for (const std::string& entry : entries) {
    listed.AddDocument(name_only ? Builder().AppendElement(FirstField(entry).element).Finish() : entry);
    bytes += FindDirect(entry, "sizeOnDisk")->AsInt64();
  }
  command.reply.Append("databases", listed);
  if (!name_only) command.reply.Append("totalSize", bytes).Append("totalSizeMb", bytes >> 20);
  co_return absl::OkStatus();
}

Task DbStats(Command& command) {
  const int64_t scale = ReadScale(command.arguments);
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.status());
  std::map<std::string, DatabaseSize> databases;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureDatabases(command, command.request.database, &databases));
  const DatabaseSize& size = databases[std::string(command.request.database)];
  // Version 0.1 gave whole numbers of the least width.
  const bool follows = command.FollowsMongoDb();
  const auto count = [follows](int64_t number) { return follows ? Value::Int64(number) : Narrow(number); };
  const auto divided = [follows](int64_t bytes, int64_t by) {
    return follows ? Value::Double(static_cast<double>(bytes) / static_cast<double>(by)) : Narrow(bytes / by);
  };
  Builder& reply = command.reply;
  reply.Append("db", command.request.database).Append("collections", count(size.collections));
  reply.Append("views", count(size.views)).Append("objects", count(size.documents));
  reply.Append("avgObjSize", divided(size.bytes, std::max<int64_t>(size.documents, 1)));
  reply.Append("dataSize", divided(size.bytes, scale)).Append("storageSize", divided(size.Stored(), scale));
  reply.Append("indexes", count(size.indexes)).Append("indexSize", divided(size.index_bytes, scale));
  reply.Append("totalSize", divided(size.OnDisk(), scale)).Append("scaleFactor", count(scale));
  if (command.arguments.Flag("freeStorage")) {  // files have no free blocks for later writes
    for (const char* name : {"freeStorageSize", "indexFreeStorageSize", "totalFreeStorageSize"})
      reply.Append(name, 0.0);
  }
  co_return co_await AppendDiskSizes(command, scale);
}

Task CollStats(Command& command) {
  command.ReadCollection();
  const int64_t scale = ReadScale(command.arguments);
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.status());
  CollectionSizes sizes;
  std::shared_ptr<const proxy::OpenCollection> collection;
  absl::Status status = co_await Open(command, IfMissing::kFail, &collection);
  if (status.ok() || IsListedSystemCollection(command)) status = co_await MeasureCollection(command, &sizes);
  if (!status.ok() && !IsMissingCollection(status)) co_return status;
  if (!status.ok()) TERRANE_CO_RETURN_IF_ERROR(RefuseOplog(command));
  Builder shards;
  for (const auto& [shard, size] : sizes.shards) shards.Append(shard, StorageStats(size, sizes, scale));
  command.reply = StorageStats(sizes.total, sizes, scale);
  command.reply.Append("ns", command.collection);
  if (!ShowsShards(command)) co_return absl::OkStatus();
  command.reply.Append("sharded", collection != nullptr && !collection->looks_unsharded());
  command.reply.Append("nchunks", Narrow(sizes.total.chunks)).Append("shards", shards);
  co_return absl::OkStatus();
}

Task Compact(Command& command) {
  command.ReadCollection();
  command.arguments.Ignore({"force", "freeSpaceTargetMB"});
  command.arguments.Refuse({"dryRun"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(RefuseView(command));
  v1::CompactRequest request;
  v1::CompactResponse response;
  request.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  command.reply.Append("bytesFreed", Narrow(response.freed_bytes()));
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
