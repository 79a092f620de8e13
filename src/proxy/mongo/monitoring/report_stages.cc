#include "proxy/mongo/monitoring/report_stages.h"

#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/proxy_questions.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::mongo {
namespace {

Task ReportIndexes(Command& command, Documents* documents) {
  std::vector<v1::Index> indexes;
  v1::ListIndexUsesRequest request;
  v1::ListIndexUsesResponse used;
  request.set_collection(command.collection);
  absl::Status status = co_await FetchListedIndexes(command, &indexes);
  if (status.ok()) status = co_await CallAdmin(command, request, &used);
  if (absl::IsUnimplemented(status)) status = absl::OkStatus();  // an older metadata service
  for (const v1::Index& index : indexes) {
    const std::string spec = IsIdIndex(index) ? SpecOfIdIndex(index, *KnownOptions(command)) : SpecOf(index);
    if (index.state() == v1::Index::FAILED || spec.empty()) continue;
    Builder report =
        Object("name", index.name()).AppendDocument("key", index.key()).Append("host", ReportedHost(command.shared));
    int64_t uses = 0;
    for (const v1::IndexUses& one : used.uses()) {
      if (one.index_id() == index.id() || (IsIdIndex(index) && one.index_id() == 0)) uses += one.uses();
    }
    if (used.since_ms() != 0)
      report.Append("accesses", Object("ops", uses).Append("since", Value::Date(used.since_ms())));
    report.AppendDocument("spec", spec);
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
  return name == "$collStats" || name == "$indexStats" || name == "$currentOp" || name == "$shardedDataDistribution" ||
         name == "$listSessions" || name == "$listLocalSessions" || name == "$planCacheStats";
}

Task Report(Command& command, const Field& stage, Documents* documents) {
  if (stage.value.type() != Type::kDocument)
    co_return Error(Code::kTypeMismatch, stage.name, " needs an object, such as {}");
  if (command.arguments.Flag("apiStrict") && stage.name != "$collStats" && command.FollowsMongoDb())
    co_return Error(Code::kApiStrictError, stage.name, " is not allowed with 'apiStrict: true' in API Version 1");
  if (stage.name == "$planCacheStats") {  // each search chooses its plan anew
    Arguments options(stage.name, stage.value.AsDocument());
    options.Flag("allHosts");
    co_return WithCode(options.Finish(), Code::kFailedToParse);
  }
  if (stage.name == "$collStats") co_return co_await ReportCollection(command, stage.value.AsDocument(), documents);
  if (stage.name == "$indexStats") co_return co_await ReportIndexes(command, documents);
  if (stage.name == "$shardedDataDistribution") {
    TERRANE_CO_RETURN_IF_ERROR(command.Require({access::action::kCollStats}));
    co_return co_await ReportDistribution(command, documents);
  }
  if (stage.name == "$currentOp") co_return co_await ReportOperations(command, stage.value.AsDocument(), documents);
  co_return co_await ReportSessions(command, stage, documents);
}

}  // namespace terrane::mongo
