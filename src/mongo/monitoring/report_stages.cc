#include "mongo/monitoring/report_stages.h"

#include "mongo/admin.h"
#include "mongo/catalog/index_specs.h"
#include "mongo/catalog/sizes.h"
#include "mongo/commands.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::mongo {
namespace {

Task ReportSizes(Command& command, std::string_view options, Documents* documents) {
  Arguments fields("$collStats", options);
  Arguments of_storage("storageStats", fields.Document("storageStats"));
  const int64_t scale = ReadScale(of_storage);
  fields.Fail(of_storage.status());
  fields.Ignore({"count", "latencyStats", "queryExecStats"});
  TERRANE_CO_RETURN_IF_ERROR(fields.Finish());
  CollectionSizes sizes;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureCollection(command, &sizes));
  for (const auto& [shard, size] : sizes.shards) {
    Builder report = Object("ns", command.collection).Append("shard", shard).Append("host", command.shared.address);
    report.Append("localTime", Value::Date(Clock::System()->Wall().count()));
    if (fields.Any("storageStats")) report.Append("storageStats", StorageStats(size, sizes, scale));
    if (fields.Any("count")) report.Append("count", Narrow(size.documents));
    documents->push_back(report.Finish());
  }
  co_return absl::OkStatus();
}

Task ReportIndexes(Command& command, Documents* documents) {
  std::vector<v1::Index> indexes;
  v1::ListIndexUsesRequest request;
  v1::ListIndexUsesResponse used;
  request.set_collection(command.collection);
  absl::Status status = co_await FetchListedIndexes(command, &indexes);
  if (status.ok()) status = co_await CallAdmin(command, request, &used);
  if (absl::IsUnimplemented(status)) status = absl::OkStatus();  // an older metadata service
  for (const v1::Index& index : indexes) {
    if (index.state() == v1::Index::FAILED) continue;
    Builder report =
        Object("name", index.name()).AppendDocument("key", index.key()).Append("host", command.shared.address);
    int64_t uses = 0;
    for (const v1::IndexUses& one : used.uses()) {
      if (one.index_id() == index.id() || (IsIdIndex(index) && one.index_id() == 0)) uses += one.uses();
    }
    if (used.since_ms() != 0)
      report.Append("accesses", Object("ops", uses).Append("since", Value::Date(used.since_ms())));
    report.AppendDocument("spec", SpecOf(index));
    if (index.state() == v1::Index::BUILDING) report.Append("building", true);
    documents->push_back(report.Finish());
  }
  co_return IsMissingCollection(status) ? absl::OkStatus() : status;
}

Task ReportDistribution(Command& command, Documents* documents) {
  v1::ListChunksRequest request;
  v1::ListChunksResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  const auto routes = command.shared.proxy.routes->Get();
  std::map<std::string, std::map<std::string, Size>> collections;
  for (const v1::ChunkInfo& chunk : response.chunks()) {
    const routing::CollectionRoutes* collection = routes->FindCollection(chunk.collection());
    if (collection == nullptr || collection->looks_unsharded() || !chunk.has_digest()) continue;
    collections[chunk.collection()][chunk.chunk().shard()].Add(chunk);
  }
  for (const auto& [name, sizes] : collections) {
    ArrayBuilder shards;
    for (const auto& [shard, size] : sizes) {
      shards.Add(Object("shardName", shard)
                     .Append("numOwnedDocuments", Narrow(size.documents))
                     .Append("ownedSizeBytes", Narrow(size.bytes)));
    }
    documents->push_back(Object("ns", name).Append("shards", shards).Finish());
  }
  co_return absl::OkStatus();
}

}  // namespace

bool IsReportStage(std::string_view name) {
  return name == "$collStats" || name == "$indexStats" || name == "$currentOp" || name == "$shardedDataDistribution";
}

Task Report(Command& command, const Field& stage, Documents* documents) {
  if (stage.value.type() != Type::kDocument)
    co_return Error(Code::kTypeMismatch, stage.name, " needs an object, such as {}");
  if (stage.name == "$collStats") co_return co_await ReportSizes(command, stage.value.AsDocument(), documents);
  if (stage.name == "$indexStats") co_return co_await ReportIndexes(command, documents);
  if (stage.name == "$shardedDataDistribution") {
    TERRANE_CO_RETURN_IF_ERROR(command.Require({access::action::kCollStats}));
    co_return co_await ReportDistribution(command, documents);
  }
  *documents = RunningOperations(command);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
